# Generated with protoc-gen-openapi
# https://github.com/google/gnostic/tree/master/cmd/protoc-gen-openapi

openapi: 3.0.3
info:
    title: Countinghouse storage
    version: v1
    description: >-
        Publish an engine's transactions, and read them back. In answers, amounts and 64-bit integers are strings. In requests they may be numbers too, which are read digit for digit. A request may also name its fields as sidecar.proto does, give null for a field that it leaves out, and have the Content-Encoding gzip. An unknown field or parameter is refused. Expect new fields and values in answers. A server leaves out the routes that it lacks: only countinghouse up has SQL and the overview.
paths:
    /v1/depth:
        get:
            tags:
                - Lookups
            description: Depth gives the best price levels of an instrument's book. It is not for traders.
            operationId: Lookups_Depth
            parameters:
                - name: instrument
                  in: query
                  schema:
                    type: string
                    minLength: 1
                  required: true
                - name: limit
                  in: query
                  description: 'Levels of each side: at most 5,000; 0 for 50.'
                  schema:
                    type: integer
                    format: uint32
                    minimum: 0
                    maximum: 5000
                - name: clusters
                  in: query
                  description: 'Only for the common feed: the clusters to ask, of which exactly one must have the instrument. Empty for all.'
                  schema:
                    type: array
                    items:
                        type: string
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/FeedDepthResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Status'
    /v1/feed:
        get:
            tags:
                - Feed
            description: |-
                Follow sends the transactions after a position. A trader gets only its participant's accounts, and the events that
                 concern no account.

                 After UNAVAILABLE, call again with the last position that you have processed. OUT_OF_RANGE means that the position
                 was trimmed, and DATA_LOSS that it was rewritten. Both carry a PositionError, and their message says the same.
            operationId: Feed_Follow
            parameters:
                - name: after
                  in: query
                  description: >-
                    A position, a global sequence number, a time as in RFC 3339, a date, "oldest" for the oldest record that is not trimmed, or "now". Leave it out for the beginning.
                  schema:
                    type: string
                - name: instruments
                  in: query
                  schema:
                    type: array
                    items:
                        type: string
                        minLength: 1
                  description: Commas separate names too.
                - name: accounts
                  in: query
                  schema:
                    type: array
                    items:
                        type: string
                        pattern: '^[0-9]+$'
                - name: types
                  in: query
                  description: Values of Event.type.
                  schema:
                    type: array
                    items:
                        type: string
                        minLength: 1
                - name: untilNow
                  in: query
                  description: End the stream after the transactions that are final now.
                  schema:
                    type: boolean
                - name: corrections
                  in: query
                  description: |-
                    The consumer handles corrections. It then gets busts with trades, and adjustments with deposits or withdrawals.
                     Otherwise the stream ends with FAILED_PRECONDITION before such a correction, unless types names it.
                  schema:
                    type: boolean
                - name: accountTexts
                  in: query
                  description: 'More accounts, by their textual ids. Commas separate them too.'
                  schema:
                    type: array
                    items:
                        type: string
                        minLength: 1
                - name: clusters
                  in: query
                  description: 'Only for the common feed: the clusters to read. Empty for all, including those that are added later.'
                  schema:
                    type: array
                    items:
                        type: string
                        minLength: 1
                - name: instrument
                  in: query
                  description: More instruments, whose names may have commas.
                  schema: {type: array, items: {type: string, minLength: 1}}
                - name: accountText
                  in: query
                  description: More accounts, whose textual ids may have commas.
                  schema: {type: array, items: {type: string, minLength: 1}}
                - name: Last-Event-ID
                  in: header
                  description: It overrides after.
                  schema: {type: string}
            responses:
                "200":
                    description: >-
                        Server-sent events, each a StreamEvent. The stream ends only with untilNow, or after an event named error. After any other end, call again with the last position.
                    content:
                        text/event-stream:
                            schema: {type: string}
                            x-oai-itemSchema: {$ref: '#/components/schemas/StreamEvent'}
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Status'
                "204":
                    description: With untilNow, no event follows Last-Event-ID.
    /v1/fills:
        get:
            tags:
                - Lookups
            description: Fills finds the trades of an account. A trade with itself is found once for each side.
            operationId: Lookups_Fills
            parameters:
                - name: account
                  in: query
                  description: A number or a text. Give this or accountText.
                  schema:
                    type: string
                    minLength: 1
                - name: accountText
                  in: query
                  schema:
                    type: string
                    minLength: 1
                - name: instrument
                  in: query
                  description: Leave it out for all instruments.
                  schema:
                    type: string
                    minLength: 1
                - name: limit
                  in: query
                  description: 0 or none for 50.
                  schema:
                    type: integer
                    format: uint32
                    minimum: 0
                    maximum: 1000
                - name: before
                  in: query
                  description: The next of the previous page.
                  schema:
                    type: string
                - name: clusters
                  in: query
                  description: 'Only for the common feed: the clusters to search. Empty for all, but an account or an order is not sought in other venues'' imports.'
                  schema:
                    type: array
                    items:
                        type: string
                - name: since
                  in: query
                  description: 'Only from this time on: one as in RFC 3339, a date in UTC, or Unix nanoseconds.'
                  schema:
                    type: string
                    minLength: 1
                - name: until
                  in: query
                  schema:
                    type: string
                    minLength: 1
                  description: Only before this time.
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/FeedPage'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Status'
    /v1/holdings:
        get:
            tags:
                - Lookups
            description: Holdings gives the balances and positions that were last stated for an account.
            operationId: Lookups_Holdings
            parameters:
                - name: account
                  in: query
                  description: A number or a text.
                  schema:
                    type: string
                    minLength: 1
                  required: true
                - name: clusters
                  in: query
                  description: 'Only for the common feed: the clusters to ask. Empty for all.'
                  schema:
                    type: array
                    items:
                        type: string
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/FeedHoldingsResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Status'
    /v1/list:
        post:
            tags:
                - Sidecar
            description: |-
                List adds instruments, also delisted ones, or changes their ticks, and waits until that is durable. It is idempotent.
                 Its errors are those of Publish.
            operationId: Sidecar_List
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/SidecarListRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/SidecarStatus'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Status'
    /v1/order-events:
        get:
            tags:
                - Lookups
            description: OrderEvents finds all events that name an order, including its trades and rejections.
            operationId: Lookups_OrderEvents
            parameters:
                - name: orderId
                  in: query
                  schema:
                    type: string
                    minLength: 1
                  description: A number or a text. Give this or orderText.
                - name: orderText
                  in: query
                  schema:
                    type: string
                    minLength: 1
                - name: instrument
                  in: query
                  schema:
                    type: string
                    minLength: 1
                  description: Leave it out for all instruments.
                - name: limit
                  in: query
                  schema:
                    type: integer
                    format: uint32
                    minimum: 0
                    maximum: 1000
                  description: 0 or none for 50.
                - name: before
                  in: query
                  schema:
                    type: string
                  description: The next of the previous page.
                - name: clusters
                  in: query
                  schema:
                    type: array
                    items:
                        type: string
                - name: since
                  in: query
                  schema:
                    type: string
                    minLength: 1
                  description: 'Only from this time on: one as in RFC 3339, a date in UTC, or Unix nanoseconds.'
                - name: until
                  in: query
                  schema:
                    type: string
                    minLength: 1
                  description: Only before this time.
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/FeedPage'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Status'
    /v1/order-states:
        get:
            tags:
                - Lookups
            description: OrderStates says how the orders of an account stand, or those with an id.
            operationId: Lookups_OrderStates
            parameters:
                - name: account
                  in: query
                  schema:
                    type: string
                    minLength: 1
                  description: A number or a text. Give this or orderId.
                - name: orderId
                  in: query
                  schema:
                    type: string
                    minLength: 1
                  description: A number or a text.
                - name: instrument
                  in: query
                  schema:
                    type: string
                    minLength: 1
                  description: Leave it out for all instruments.
                - name: limit
                  in: query
                  schema:
                    type: integer
                    format: uint32
                    minimum: 0
                    maximum: 1000
                  description: 0 or none for 50.
                - name: before
                  in: query
                  schema:
                    type: string
                  description: The next of the previous page.
                - name: clusters
                  in: query
                  schema:
                    type: array
                    items:
                        type: string
                - name: since
                  in: query
                  schema:
                    type: string
                    minLength: 1
                  description: 'Only from this time on: one as in RFC 3339, a date in UTC, or Unix nanoseconds.'
                - name: until
                  in: query
                  schema:
                    type: string
                    minLength: 1
                  description: Only before this time.
                - name: clientOrderId
                  in: query
                  schema:
                    type: string
                    minLength: 1
                  description: A number or a text. It needs account.
                - name: open
                  in: query
                  description: Only the open and the waiting orders.
                  schema:
                    type: boolean
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/FeedPage'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Status'
    /v1/present:
        get:
            tags:
                - Lookups
            description: |-
                Present sends all open orders, balances and positions of one cluster, as they were after one transaction. An engine restarts from
                 it. The answer is whole only if the stream ends without an error. Over HTTP it is one JSON object.
            operationId: Lookups_Present
            parameters:
                - name: clusters
                  in: query
                  description: Only for the common feed, which needs exactly one if it has several.
                  schema:
                    type: array
                    items:
                        type: string
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/FeedPresentPart'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Status'
    /v1/publish:
        post:
            tags:
                - Sidecar
            description: |-
                Publish stores transactions in order, each whole or not at all. It stores none if their numbers do not rise or one
                 has no events. After another error, those before the failed one may stay: the error's detail Refusal says which.
                 It is idempotent: a transaction that is stored already is compared, and not stored again.
                 A request that has overtaken another waits up to 500 ms for it.

                   UNAVAILABLE, DEADLINE_EXCEEDED  send the same request again
                   RESOURCE_EXHAUSTED              the backlog is full: send it again later
                   FAILED_PRECONDITION             it does not follow the last stored transaction, or names another run: continue after Refusal.last
                   ALREADY_EXISTS                  something else is stored under a sequence number, or an account has another owner
                   OUT_OF_RANGE                    a repeated transaction is only in the lake, and was not compared
                   INVALID_ARGUMENT                it cannot be stored and exported exactly, or is above 32 MiB; the message says which
                   ABORTED                         another writer has taken over: stop
                   PERMISSION_DENIED               the cluster belongs to another engine, or the certificate has another role
            operationId: Sidecar_Publish
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/SidecarPublishRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/SidecarStatus'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Status'
    /v1/status:
        get:
            tags:
                - Sidecar
            description: GetStatus tells an engine that starts how far it has got.
            operationId: Sidecar_GetStatus
            parameters:
                - name: engine
                  in: query
                  description: It is checked like that of a PublishRequest, but never stored. Over HTTP it is a query parameter.
                  schema:
                    type: string
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/SidecarStatus'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Status'
    /v1/trades:
        get:
            tags:
                - Lookups
            description: |-
                Trades finds the trades with an id, and their busts. An id may repeat, so there can be several.
                 With an instrument and no id, it finds the trades of that market.
            operationId: Lookups_Trades
            parameters:
                - name: tradeId
                  in: query
                  schema:
                    type: string
                    minLength: 1
                  description: A number or a text. Give this or tradeText. With neither it finds the trades of the instrument.
                - name: tradeText
                  in: query
                  schema:
                    type: string
                    minLength: 1
                - name: instrument
                  in: query
                  schema:
                    type: string
                    minLength: 1
                  description: Leave it out for all instruments.
                - name: limit
                  in: query
                  schema:
                    type: integer
                    format: uint32
                    minimum: 0
                    maximum: 1000
                  description: 0 or none for 50.
                - name: before
                  in: query
                  schema:
                    type: string
                  description: The next of the previous page.
                - name: clusters
                  in: query
                  schema:
                    type: array
                    items:
                        type: string
                - name: since
                  in: query
                  schema:
                    type: string
                    minLength: 1
                  description: 'Only from this time on: one as in RFC 3339, a date in UTC, or Unix nanoseconds.'
                - name: until
                  in: query
                  schema:
                    type: string
                    minLength: 1
                  description: Only before this time.
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/FeedPage'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Status'
    /v1/transfers:
        get:
            tags:
                - Lookups
            description: Transfers finds the deposits, withdrawals and adjustments of an account.
            operationId: Lookups_Transfers
            parameters:
                - name: account
                  in: query
                  schema:
                    type: string
                    minLength: 1
                  description: A number or a text. Give this or accountText.
                - name: accountText
                  in: query
                  schema:
                    type: string
                    minLength: 1
                - name: limit
                  in: query
                  schema:
                    type: integer
                    format: uint32
                    minimum: 0
                    maximum: 1000
                  description: 0 or none for 50.
                - name: before
                  in: query
                  schema:
                    type: string
                  description: The next of the previous page.
                - name: clusters
                  in: query
                  schema:
                    type: array
                    items:
                        type: string
                - name: since
                  in: query
                  schema:
                    type: string
                    minLength: 1
                  description: 'Only from this time on: one as in RFC 3339, a date in UTC, or Unix nanoseconds.'
                - name: until
                  in: query
                  schema:
                    type: string
                    minLength: 1
                  description: Only before this time.
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/FeedPage'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Status'
    /v1/sql:
        post:
            tags: [Sql]
            description: >-
                Query runs one read-only statement in PostgreSQL's dialect. A body that is not JSON is the statement itself. The statement is cancelled after a minute, or when the caller hangs up. JSON of more than 100,000 rows or 16 MiB is refused. A longer CSV is sent in parts for up to 15 minutes, and a failure then breaks the connection.
            operationId: Sql_Query
            parameters:
                - name: format
                  in: query
                  description: In CSV, an apostrophe marks each text that a spreadsheet would compute or change.
                  schema: {type: string, enum: [json, csv]}
                - name: raw
                  in: query
                  description: Only for CSV. It leaves out those apostrophes.
                  schema: {type: boolean}
                - name: maxRows
                  in: query
                  description: Only for JSON. A longer or too large result is then cut, and has truncated set.
                  schema: {type: integer, minimum: 1, maximum: 100000}
                - name: timeZone
                  in: query
                  description: Such as Asia/Shanghai, or 8 for the hours ahead of UTC. Times are read and shown in it.
                  schema: {type: string}
                - name: skipClusters
                  in: query
                  description: Clusters to leave out, with commas between them.
                  schema: {type: string}
            requestBody:
                required: true
                content:
                    application/json:
                        schema: {$ref: '#/components/schemas/SqlRequest'}
                    text/plain:
                        schema: {type: string}
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema: {$ref: '#/components/schemas/SqlResult'}
                        text/csv:
                            schema: {type: string}
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema: {$ref: '#/components/schemas/Status'}
    /v1/overview:
        get:
            tags: [Overview]
            description: Get says whether all is well, and how far each engine is.
            operationId: Overview_Get
            responses:
                "200":
                    description: OK, also if there are problems.
                    content:
                        application/json:
                            schema: {$ref: '#/components/schemas/Overview'}
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema: {$ref: '#/components/schemas/Status'}
components:
    schemas:
        FeedAbsence:
            type: object
            properties:
                cluster:
                    type: string
                reason:
                    type: string
            required: [cluster, reason]
        FeedAbsent:
            type: object
            properties:
                clusters:
                    type: array
                    items:
                        $ref: '#/components/schemas/FeedAbsence'
            description: Absent has the clusters that cannot be read now. Their transactions follow when they return.
            required: [clusters]
        FeedAccountOpened:
            type: object
            properties:
                account:
                    type: string
                    pattern: '^[0-9]+$'
                participant:
                    type: string
                currency:
                    type: string
                accountText:
                    type: string
            required: [account, participant, currency, accountText]
        FeedAccountUpdate:
            type: object
            properties:
                account:
                    type: string
                    pattern: '^[0-9]+$'
                balance:
                    type: string
                frozen:
                    type: string
                margin:
                    type: string
                realised:
                    type: string
                fees:
                    type: string
                long:
                    type: string
                    pattern: '^-?[0-9]+$'
                    description: All lots held, and how many of them were opened today.
                short:
                    type: string
                    pattern: '^-?[0-9]+$'
                longToday:
                    type: string
                    pattern: '^-?[0-9]+$'
                shortToday:
                    type: string
                    pattern: '^-?[0-9]+$'
                assets:
                    type: array
                    items:
                        $ref: '#/components/schemas/FeedAssetBalance'
                    description: In place of lots, if the instrument exchanges assets.
                accountText:
                    type: string
                lacksLong:
                    type: boolean
                    description: Your own engine has not stated long, or short. It never states long_today and short_today.
                lacksShort:
                    type: boolean
                lacksToday:
                    type: boolean
            description: |-
                AccountUpdate is the state of an account after the transaction. The fields from realised on cover only the event's
                 instrument.
            required: [account, balance, frozen, margin, realised, fees, assets, accountText]
        FeedAct:
            type: object
            properties:
                author:
                    type: string
                    description: The common name of a certificate, or the name of a gateway's key.
                credential:
                    type: string
                    description: '"certificate" and its serial number, or "key" and the start of its hash.'
                via:
                    type: string
                    description: The gateway that vouches for the author.
                reason:
                    type: string
                globalSeq:
                    type: string
                    pattern: '^[0-9]+$'
                    description: Of the transaction's first record. A consumer that begins after it gets no act.
            description: Act says who asked for a transaction, and why. Any text may be empty.
            required: [author, credential, via, reason, globalSeq]
        FeedAdjustment:
            type: object
            properties:
                account:
                    type: string
                    pattern: '^[0-9]+$'
                reference:
                    type: string
                    pattern: '^[0-9]+$'
                asset:
                    type: string
                    description: The currency or asset of amount and balance.
                amount:
                    type: string
                    description: Added to the balance; it may be negative.
                balance:
                    type: string
                    description: After the adjustment. Empty for your own engine, which states balances in events of their own.
                counterparty:
                    type: string
                    pattern: '^[0-9]+$'
                    description: The account with the opposite change; 0 for the venue. A trader gets 0 for another participant's account.
                tradeId:
                    type: string
                    pattern: '^[0-9]+$'
                    description: The trade that it corrects, 0 for none.
                reason:
                    type: string
                    description: As your own engine has stated it, such as "funding". The exchange's reason is in the transaction's act.
                accountText:
                    type: string
                referenceText:
                    type: string
            description: Adjustment corrects a balance. One between two accounts is a transaction with an event for each.
            required: [account, reference, asset, amount, balance, counterparty, tradeId, reason, accountText, referenceText]
        FeedAmend:
            type: object
            properties:
                orderId:
                    type: string
                    pattern: '^[0-9]+$'
                clientOrderId:
                    type: string
                    pattern: '^[0-9]+$'
                clientOrderText:
                    type: string
                account:
                    type: string
                    pattern: '^[0-9]+$'
                side:
                    enum:
                        - SIDE_UNSPECIFIED
                        - SIDE_BUY
                        - SIDE_SELL
                    type: string
                    format: enum
                offset:
                    enum:
                        - OFFSET_UNSPECIFIED
                        - OFFSET_OPEN
                        - OFFSET_CLOSE
                        - OFFSET_CLOSE_TODAY
                        - OFFSET_CLOSE_ANY
                        - OFFSET_NET
                        - OFFSET_REDUCE
                        - OFFSET_CLOSE_POSITION
                    type: string
                    format: enum
                price:
                    type: string
                volume:
                    type: string
                    pattern: '^-?[0-9]+$'
                    description: Lots left after the change.
                oldPrice:
                    type: string
                oldVolume:
                    type: string
                    pattern: '^-?[0-9]+$'
                keptPriority:
                    type: boolean
                frozenMargin:
                    type: string
                frozenFee:
                    type: string
                orderText:
                    type: string
                accountText:
                    type: string
                quantity:
                    type: string
                oldQuantity:
                    type: string
            required: [orderId, clientOrderId, clientOrderText, account, side, offset, price, oldPrice, keptPriority, frozenMargin, frozenFee, orderText, accountText, quantity, oldQuantity]
        FeedAssetBalance:
            type: object
            properties:
                asset:
                    type: string
                balance:
                    type: string
                locked:
                    type: string
            required: [asset, balance, locked]
        FeedBalance:
            type: object
            properties:
                account:
                    type: string
                    pattern: '^[0-9]+$'
                asset:
                    type: string
                total:
                    type: string
                locked:
                    type: string
                    description: The part of total that is held for resting orders.
                accountText:
                    type: string
            description: Balance is what an account of your own engine has of one asset after the transaction.
            required: [account, asset, total, locked, accountText]
        FeedCancel:
            type: object
            properties:
                orderId:
                    type: string
                    pattern: '^[0-9]+$'
                clientOrderId:
                    type: string
                    pattern: '^[0-9]+$'
                clientOrderText:
                    type: string
                account:
                    type: string
                    pattern: '^[0-9]+$'
                side:
                    enum:
                        - SIDE_UNSPECIFIED
                        - SIDE_BUY
                        - SIDE_SELL
                    type: string
                    format: enum
                offset:
                    enum:
                        - OFFSET_UNSPECIFIED
                        - OFFSET_OPEN
                        - OFFSET_CLOSE
                        - OFFSET_CLOSE_TODAY
                        - OFFSET_CLOSE_ANY
                        - OFFSET_NET
                        - OFFSET_REDUCE
                        - OFFSET_CLOSE_POSITION
                    type: string
                    format: enum
                price:
                    type: string
                volume:
                    type: string
                    pattern: '^-?[0-9]+$'
                    description: Lots cancelled.
                reason:
                    enum:
                        - CANCEL_REASON_UNSPECIFIED
                        - CANCEL_REASON_USER
                        - CANCEL_REASON_IOC
                        - CANCEL_REASON_FOK
                        - CANCEL_REASON_END_OF_DAY
                        - CANCEL_REASON_OWN
                        - CANCEL_REASON_FUNDS
                        - CANCEL_REASON_POSITION
                        - CANCEL_REASON_POSITION_LIMIT
                        - CANCEL_REASON_SELF_TRADE
                        - CANCEL_REASON_WOULD_TRADE
                        - CANCEL_REASON_LIMITS
                        - CANCEL_REASON_BOOK_FULL
                        - CANCEL_REASON_BACKLOG
                        - CANCEL_REASON_CARRIED
                        - CANCEL_REASON_STOPPED
                        - CANCEL_REASON_PARTICIPANT_LIMIT
                        - CANCEL_REASON_REDUCE_ONLY
                        - CANCEL_REASON_COUNTDOWN
                        - CANCEL_REASON_OPERATOR
                    type: string
                    format: enum
                releasedMargin:
                    type: string
                releasedFee:
                    type: string
                orderText:
                    type: string
                accountText:
                    type: string
                quantity:
                    type: string
                    description: If the event is as_sent and this is empty or 0, the cancel ends all that is left.
            required: [orderId, clientOrderId, clientOrderText, account, side, offset, price, reason, releasedMargin, releasedFee, orderText, accountText, quantity]
        FeedCountdown:
            type: object
            properties:
                account:
                    type: string
                    pattern: '^[0-9]+$'
                scope:
                    type: string
                    description: The instrument whose orders it cancels; empty for all.
                key:
                    type: string
                    pattern: '^-?[0-9]+$'
                    description: A hash of its name.
                timeoutMillis:
                    type: integer
                    description: 0 once it was stopped or has run out.
                    format: uint32
            description: Countdown means that a dead man's switch of an account has started, changed or ended. Renewals are no events.
            required: [account, scope, key, timeoutMillis]
        FeedDepthLevel:
            type: object
            properties:
                price:
                    type: string
                quantity:
                    type: string
                    description: What the orders show. Icebergs have hidden_quantity more, which is empty without them.
                hiddenQuantity:
                    type: string
                orders:
                    type: integer
                    format: uint32
            required: [price, quantity, hiddenQuantity, orders]
        FeedDepthResponse:
            type: object
            properties:
                bids:
                    type: array
                    items:
                        $ref: '#/components/schemas/FeedDepthLevel'
                    description: The best first.
                asks:
                    type: array
                    items:
                        $ref: '#/components/schemas/FeedDepthLevel'
                cluster:
                    type: string
                    description: Only in the common feed.
            required: [bids, asks, cluster]
        FeedEvent:
            type: object
            properties:
                type:
                    type: string
                    description: |-
                        The name of the body's field, such as "trade". Skip types that you do not know. A "delisting" by your own engine has the
                         body trading_state, and a filter for that type selects it too.
                globalSeq:
                    type: string
                    pattern: '^[0-9]+$'
                time:
                    type: string
                    pattern: '^-?[0-9]+$'
                instrument:
                    type: string
                    description: Empty if the event concerns no instrument.
                seq:
                    type: string
                    pattern: '^[0-9]+$'
                    description: In the stream of the instrument, or of the accounts.
                trade:
                    $ref: '#/components/schemas/FeedTrade'
                order:
                    $ref: '#/components/schemas/FeedOrder'
                trigger:
                    allOf:
                        - $ref: '#/components/schemas/FeedOrder'
                    description: A stop order has reached its trigger price, or an order returns after a settlement.
                amend:
                    $ref: '#/components/schemas/FeedAmend'
                cancel:
                    $ref: '#/components/schemas/FeedCancel'
                accountUpdate:
                    $ref: '#/components/schemas/FeedAccountUpdate'
                accountOpened:
                    $ref: '#/components/schemas/FeedAccountOpened'
                deposit:
                    $ref: '#/components/schemas/FeedTransfer'
                withdrawal:
                    $ref: '#/components/schemas/FeedTransfer'
                restriction:
                    $ref: '#/components/schemas/FeedRestriction'
                listing:
                    $ref: '#/components/schemas/FeedListing'
                tradingState:
                    $ref: '#/components/schemas/FeedTradingState'
                settlement:
                    $ref: '#/components/schemas/FeedSettlement'
                countdown:
                    $ref: '#/components/schemas/FeedCountdown'
                bust:
                    allOf:
                        - $ref: '#/components/schemas/FeedTrade'
                    description: A trade with this id is undone, and its fees are refunded, unless undoes_nothing is set. Its orders do not get their volume back.
                adjustment:
                    $ref: '#/components/schemas/FeedAdjustment'
                rejection:
                    $ref: '#/components/schemas/FeedRejection'
                act:
                    allOf:
                        - $ref: '#/components/schemas/FeedAct'
                    description: The transaction's act, if that has changed nothing else, such as a request for a handover.
                balance:
                    $ref: '#/components/schemas/FeedBalance'
                other:
                    $ref: '#/components/schemas/FeedOther'
                data:
                    type: string
                    format: byte
                    description: Bytes that your own engine has added. Traders do not get them.
                fields:
                    type: object
                    additionalProperties:
                        type: string
                    description: The fields that your own engine has added. Traders do not get them.
                asSent:
                    type: boolean
                    description: |-
                        Your own engine has given no volume. A price or a quantity is then empty unless it was stated, and has no trailing zeros. A
                         volume is 0 unless the quantity is a whole number of the instrument's lots.
                undoes:
                    type: string
                    pattern: '^[0-9]+$'
                    description: |-
                        For a bust by your own engine: the global_seq of its trade, or that it fits no standing trade and changes nothing. Neither is
                         set if only the lake can tell.
                undoesNothing:
                    type: boolean
            required: [type, globalSeq, time, instrument, seq, data, fields, asSent]
        FeedFound:
            type: object
            properties:
                event:
                    allOf:
                        - $ref: '#/components/schemas/FeedEvent'
                    description: Follow after its global_seq less one to get the rest of its transaction, with sequence and act.
                role:
                    enum:
                        - ROLE_UNSPECIFIED
                        - ROLE_MAKER
                        - ROLE_TAKER
                    type: string
                    description: 'For a trade that was found by an account or an order: which of its fields are theirs, and whether they bought or sold, if that is known.'
                    format: enum
                side:
                    enum:
                        - SIDE_UNSPECIFIED
                        - SIDE_BUY
                        - SIDE_SELL
                    type: string
                    format: enum
                bust:
                    allOf:
                        - $ref: '#/components/schemas/FeedEvent'
                    description: 'For a trade: the bust that has undone it, if there is one.'
                bustIsDoubtful:
                    type: boolean
                    description: 'Only a server of v0.8 sets it: the bust may mean a trimmed trade with the same id instead.'
                cluster:
                    type: string
                    description: Only in the common feed.
            required: [role, side, bustIsDoubtful, cluster]
        FeedHeldBalance:
            type: object
            properties:
                account:
                    type: string
                asset:
                    type: string
                    description: Empty for the currency of a cluster that has named none.
                total:
                    type: string
                locked:
                    type: string
                    description: The part of total that is held for orders, if your own engine has stated it with the last total. The exchange's Account has its own.
                accountText:
                    type: string
                cluster:
                    type: string
                    description: Only in the common feed.
            description: HeldBalance is what an account was last stated to have of an asset, or of the currency.
            required: [account, asset, total, locked, accountText, cluster]
        FeedHeldPosition:
            type: object
            properties:
                account:
                    type: string
                instrument:
                    type: string
                long:
                    type: string
                    description: Lots.
                short:
                    type: string
                realised:
                    type: string
                    description: These keep their last stated values.
                fees:
                    type: string
                accountText:
                    type: string
                cluster:
                    type: string
                    description: Only in the common feed.
            description: HeldPosition is what an account's last update has stated for an instrument. What it has left out is empty.
            required: [account, instrument, long, short, realised, fees, accountText, cluster]
        FeedHoldingsResponse:
            type: object
            properties:
                balances:
                    type: array
                    items:
                        $ref: '#/components/schemas/FeedHeldBalance'
                    description: By asset.
                positions:
                    type: array
                    items:
                        $ref: '#/components/schemas/FeedHeldPosition'
                    description: By instrument, without those that are closed.
            required: [balances, positions]
        FeedListing:
            type: object
            properties:
                tick:
                    type: string
                    description: Empty if your own engine has stated none.
                tickValueMinorUnits:
                    type: string
                    pattern: '^-?[0-9]+$'
                    description: What a lot gains when the price rises by a tick. It is no decimal, because no record may have named the currency yet.
                base:
                    type: string
                    description: As your own engine has stated them. A lot is an amount of base.
                quote:
                    type: string
                lot:
                    type: string
            description: Listing means that an instrument was listed, or that its terms have changed. Only your own engine can change a tick.
            required: [tick, tickValueMinorUnits, base, quote, lot]
        FeedOrder:
            type: object
            properties:
                orderId:
                    type: string
                    pattern: '^[0-9]+$'
                clientOrderId:
                    type: string
                    pattern: '^[0-9]+$'
                clientOrderText:
                    type: string
                    description: The text that client_order_id stands for, if the request gave one.
                account:
                    type: string
                    pattern: '^[0-9]+$'
                side:
                    enum:
                        - SIDE_UNSPECIFIED
                        - SIDE_BUY
                        - SIDE_SELL
                    type: string
                    format: enum
                offset:
                    enum:
                        - OFFSET_UNSPECIFIED
                        - OFFSET_OPEN
                        - OFFSET_CLOSE
                        - OFFSET_CLOSE_TODAY
                        - OFFSET_CLOSE_ANY
                        - OFFSET_NET
                        - OFFSET_REDUCE
                        - OFFSET_CLOSE_POSITION
                    type: string
                    format: enum
                price:
                    type: string
                    description: For a market order, the worst price it may trade at.
                volume:
                    type: string
                    pattern: '^-?[0-9]+$'
                kind:
                    enum:
                        - KIND_UNSPECIFIED
                        - KIND_LIMIT
                        - KIND_MARKET
                        - KIND_POST_ONLY
                    type: string
                    format: enum
                timeInForce:
                    enum:
                        - TIME_IN_FORCE_UNSPECIFIED
                        - TIME_IN_FORCE_GFD
                        - TIME_IN_FORCE_IOC
                        - TIME_IN_FORCE_FOK
                        - TIME_IN_FORCE_GTC
                        - TIME_IN_FORCE_GTD
                    type: string
                    format: enum
                trigger:
                    enum:
                        - TRIGGER_UNSPECIFIED
                        - TRIGGER_RISE
                        - TRIGGER_FALL
                    type: string
                    format: enum
                triggerPrice:
                    type: string
                validUntil:
                    type: integer
                    description: yyyymmdd
                    format: uint32
                display:
                    type: string
                    pattern: '^-?[0-9]+$'
                    description: An iceberg's visible lots.
                frozenMargin:
                    type: string
                frozenFee:
                    type: string
                forced:
                    type: boolean
                    description: An operator has placed it to close the account's position.
                orderText:
                    type: string
                accountText:
                    type: string
                quantity:
                    type: string
                    description: Here and in amends, cancels and rejections, only an event that is as_sent has quantities.
                displayQuantity:
                    type: string
            required: [orderId, clientOrderId, clientOrderText, account, side, offset, price, kind, timeInForce, trigger, triggerPrice, validUntil, frozenMargin, frozenFee, forced, orderText, accountText, quantity, displayQuantity]
        FeedOrderState:
            type: object
            properties:
                orderId:
                    type: string
                instrument:
                    type: string
                account:
                    type: string
                clientOrderId:
                    type: string
                    description: An amend may change it.
                side:
                    enum:
                        - SIDE_UNSPECIFIED
                        - SIDE_BUY
                        - SIDE_SELL
                    type: string
                    format: enum
                price:
                    type: string
                quantity:
                    type: string
                    description: As it was entered. After an amend, what had been filled and what the amend has left.
                filledQuantity:
                    type: string
                    description: It includes trades that were busted, because a bust gives an order nothing back.
                remainingQuantity:
                    type: string
                averagePrice:
                    type: string
                    description: Of filled_quantity, rounded to 12 decimals. Empty without a fill.
                status:
                    type: string
                    description: |-
                        "open" in the book; "waiting" for its trigger, or for the next trading day; "filled"; or "cancelled", also for the rest of a market,
                         IOC or FOK order. Empty if your own engine has left out the insert, side, price or quantity that would tell.
                time:
                    type: string
                    pattern: '^-?[0-9]+$'
                    description: Of the event that entered the order.
                globalSeq:
                    type: string
                    pattern: '^[0-9]+$'
                queueSeq:
                    type: string
                    pattern: '^[0-9]+$'
                    description: Of the event that put an open order at the back of its queue. At one price, the lowest trades first.
                remainingVolume:
                    type: string
                    pattern: '^-?[0-9]+$'
                    description: remaining_quantity in lots; 0 unless that is a whole number of them.
                kind:
                    enum:
                        - KIND_UNSPECIFIED
                        - KIND_LIMIT
                        - KIND_MARKET
                        - KIND_POST_ONLY
                    type: string
                    description: These are as the order was entered.
                    format: enum
                timeInForce:
                    enum:
                        - TIME_IN_FORCE_UNSPECIFIED
                        - TIME_IN_FORCE_GFD
                        - TIME_IN_FORCE_IOC
                        - TIME_IN_FORCE_FOK
                        - TIME_IN_FORCE_GTC
                        - TIME_IN_FORCE_GTD
                    type: string
                    format: enum
                offset:
                    enum:
                        - OFFSET_UNSPECIFIED
                        - OFFSET_OPEN
                        - OFFSET_CLOSE
                        - OFFSET_CLOSE_TODAY
                        - OFFSET_CLOSE_ANY
                        - OFFSET_NET
                        - OFFSET_REDUCE
                        - OFFSET_CLOSE_POSITION
                    type: string
                    format: enum
                trigger:
                    enum:
                        - TRIGGER_UNSPECIFIED
                        - TRIGGER_RISE
                        - TRIGGER_FALL
                    type: string
                    format: enum
                triggerPrice:
                    type: string
                validUntil:
                    type: integer
                    format: uint32
                displayQuantity:
                    type: string
                fields:
                    type: object
                    additionalProperties:
                        type: string
                    description: Traders do not get these two.
                data:
                    type: string
                    format: byte
                orderText:
                    type: string
                accountText:
                    type: string
                clientOrderText:
                    type: string
                cluster:
                    type: string
                    description: Only in the common feed.
            description: |-
                OrderState says how an order stands. Its decimals have no trailing zeros.
                 Here and below, an id is the digits of its number, or its text if it was given no number. A field that ends in _text is set only
                 for an id that was given both.
            required: [orderId, instrument, account, clientOrderId, side, price, quantity, filledQuantity, remainingQuantity, averagePrice, status, time, globalSeq, queueSeq, remainingVolume, kind, timeInForce, offset, trigger, triggerPrice, validUntil, displayQuantity, fields, data, orderText, accountText, clientOrderText, cluster]
        FeedOther:
            type: object
            properties:
                kind:
                    type: string
                account:
                    type: string
                    pattern: '^[0-9]+$'
                orderId:
                    type: string
                    pattern: '^[0-9]+$'
                accountText:
                    type: string
                orderText:
                    type: string
            description: |-
                Other is an event of your own engine that has no type here. Its content is in the event's fields. A trader gets it if it has
                 one of its accounts, or neither an account nor an order.
            required: [kind, account, orderId, accountText, orderText]
        FeedPage:
            type: object
            properties:
                found:
                    type: array
                    items:
                        $ref: '#/components/schemas/FeedFound'
                    description: The newest first, by global_seq; a market's imported trades by time. The common feed merges its clusters by time.
                next:
                    type: string
                    description: If set, pass it as before for the older events. A long search may end a page early, even without an event.
                trimmed:
                    type: array
                    items:
                        $ref: '#/components/schemas/FeedTrimmed'
                    description: Only a server of v0.8 sets it.
                omission:
                    type: string
                    description: If set, it tells a person what else this page may lack, and how to get that.
                orders:
                    type: array
                    items:
                        $ref: '#/components/schemas/FeedOrderState'
                    description: OrderStates gives these in place of found, the newest entry first.
            description: Page is a part of a lookup's answer. Nothing was found only if all its fields are empty.
            required: [found, next, trimmed, omission, orders]
        FeedPresentPart:
            type: object
            properties:
                sequence:
                    type: string
                    pattern: '^[0-9]+$'
                    description: Your own engine's number of the last transaction; 0 for the exchange.
                after:
                    type: string
                    description: The feed's position after that transaction.
                cluster:
                    type: string
                    description: Only in the common feed.
                orders:
                    type: array
                    items:
                        $ref: '#/components/schemas/FeedOrderState'
                    description: The open and the waiting orders, as they queue. Put each at the back of its price level.
                balances:
                    type: array
                    items:
                        $ref: '#/components/schemas/FeedHeldBalance'
                positions:
                    type: array
                    items:
                        $ref: '#/components/schemas/FeedHeldPosition'
            description: PresentPart is a part of the present. The lists of all parts belong together, and only the first part has the other fields.
            required: [sequence, after, cluster, orders, balances, positions]
        FeedRejection:
            type: object
            properties:
                request:
                    type: string
                    description: '"submit", "amend" or "cancel".'
                cause:
                    type: string
                    description: Such as "insufficient-funds".
                count:
                    type: string
                    pattern: '^[0-9]+$'
                    description: If not 0, so many rejections were only counted, and the fields after account are unset.
                account:
                    type: string
                    pattern: '^[0-9]+$'
                orderId:
                    type: string
                    pattern: '^[0-9]+$'
                clientOrderId:
                    type: string
                    pattern: '^[0-9]+$'
                clientOrderText:
                    type: string
                side:
                    enum:
                        - SIDE_UNSPECIFIED
                        - SIDE_BUY
                        - SIDE_SELL
                    type: string
                    format: enum
                offset:
                    enum:
                        - OFFSET_UNSPECIFIED
                        - OFFSET_OPEN
                        - OFFSET_CLOSE
                        - OFFSET_CLOSE_TODAY
                        - OFFSET_CLOSE_ANY
                        - OFFSET_NET
                        - OFFSET_REDUCE
                        - OFFSET_CLOSE_POSITION
                    type: string
                    format: enum
                price:
                    type: string
                volume:
                    type: string
                    pattern: '^-?[0-9]+$'
                kind:
                    enum:
                        - KIND_UNSPECIFIED
                        - KIND_LIMIT
                        - KIND_MARKET
                        - KIND_POST_ONLY
                    type: string
                    format: enum
                timeInForce:
                    enum:
                        - TIME_IN_FORCE_UNSPECIFIED
                        - TIME_IN_FORCE_GFD
                        - TIME_IN_FORCE_IOC
                        - TIME_IN_FORCE_FOK
                        - TIME_IN_FORCE_GTC
                        - TIME_IN_FORCE_GTD
                    type: string
                    format: enum
                triggerPrice:
                    type: string
                quantity:
                    type: string
                orderText:
                    type: string
                accountText:
                    type: string
            description: Rejection is a request that had no effect, as its sender stated it. Its account and instrument need not exist.
            required: [request, cause, count, account, orderId, clientOrderId, clientOrderText, side, offset, price, kind, timeInForce, triggerPrice, quantity, orderText, accountText]
        FeedRestriction:
            type: object
            properties:
                participant:
                    type: string
                account:
                    type: string
                    pattern: '^[0-9]+$'
                own:
                    enum:
                        - TRADING_UNSPECIFIED
                        - TRADING_ALLOWED
                        - TRADING_CLOSING_ONLY
                        - TRADING_STOPPED
                    type: string
                    format: enum
                operator:
                    enum:
                        - TRADING_UNSPECIFIED
                        - TRADING_ALLOWED
                        - TRADING_CLOSING_ONLY
                        - TRADING_STOPPED
                    type: string
                    format: enum
                requests:
                    type: integer
                    format: uint32
                orderLots:
                    type: string
                    pattern: '^-?[0-9]+$'
                orderValue:
                    type: string
                margin:
                    type: string
            description: Restriction replaces the restrictions of a participant or of an account. A limit of zero is none.
            required: [participant, account, own, operator, requests, orderLots, orderValue, margin]
        FeedSettlement:
            type: object
            properties:
                day:
                    type: integer
                    description: yyyymmdd
                    format: uint32
                price:
                    type: string
                final:
                    type: boolean
                    description: All positions were closed at the price, and the instrument has expired.
                upperLimit:
                    type: string
                    description: Of the next day; empty if final, and for your own engine.
                lowerLimit:
                    type: string
            required: [day, price, final, upperLimit, lowerLimit]
        FeedTrade:
            type: object
            properties:
                tradeId:
                    type: string
                    pattern: '^[0-9]+$'
                price:
                    type: string
                volume:
                    type: string
                    pattern: '^-?[0-9]+$'
                takerSide:
                    enum:
                        - SIDE_UNSPECIFIED
                        - SIDE_BUY
                        - SIDE_SELL
                    type: string
                    format: enum
                makerOrderId:
                    type: string
                    pattern: '^[0-9]+$'
                makerAccount:
                    type: string
                    pattern: '^[0-9]+$'
                makerFee:
                    type: string
                makerOffset:
                    enum:
                        - OFFSET_UNSPECIFIED
                        - OFFSET_OPEN
                        - OFFSET_CLOSE
                        - OFFSET_CLOSE_TODAY
                        - OFFSET_CLOSE_ANY
                        - OFFSET_NET
                        - OFFSET_REDUCE
                        - OFFSET_CLOSE_POSITION
                    type: string
                    format: enum
                takerOrderId:
                    type: string
                    pattern: '^[0-9]+$'
                takerAccount:
                    type: string
                    pattern: '^[0-9]+$'
                takerFee:
                    type: string
                takerOffset:
                    enum:
                        - OFFSET_UNSPECIFIED
                        - OFFSET_OPEN
                        - OFFSET_CLOSE
                        - OFFSET_CLOSE_TODAY
                        - OFFSET_CLOSE_ANY
                        - OFFSET_NET
                        - OFFSET_REDUCE
                        - OFFSET_CLOSE_POSITION
                    type: string
                    format: enum
                currency:
                    type: string
                    description: 'Of the price: for your own engine, the quote that it has listed. With the exchange, also of the fees.'
                quantity:
                    type: string
                    description: The amount of the base asset, if the event is as_sent or the instrument has a lot size.
                makerFeeAsset:
                    type: string
                    description: 'For your own engine: the asset that the fee names, or else the cluster''s currency if it has one.'
                takerFeeAsset:
                    type: string
                tradeText:
                    type: string
                makerOrderText:
                    type: string
                takerOrderText:
                    type: string
                makerAccountText:
                    type: string
                takerAccountText:
                    type: string
                noTaker:
                    type: boolean
                    description: |-
                        As in an auction. The maker fields are the buyer's, and the taker fields the seller's. Without this or a taker_side, nobody
                         knows who has bought.
                takerSideUnknown:
                    type: boolean
                    description: Your own engine has said so, or has named both accounts in a bust without a side.
            description: |-
                For a trader, the order id, account, fee and offset of another participant's side are unset.
                 Here and below, a field that ends in _text has the textual id that your own engine gave, if it gave one.
            required: [tradeId, price, takerSide, makerOrderId, makerAccount, makerFee, makerOffset, takerOrderId, takerAccount, takerFee, takerOffset, currency, quantity, makerFeeAsset, takerFeeAsset, tradeText, makerOrderText, takerOrderText, makerAccountText, takerAccountText]
        FeedTradingState:
            type: object
            properties:
                halted:
                    type: boolean
                delisted:
                    type: boolean
                phase:
                    enum:
                        - PHASE_UNSPECIFIED
                        - PHASE_CONTINUOUS
                        - PHASE_AUCTION
                        - PHASE_MATCH
                        - PHASE_CLOSED
                    type: string
                    format: enum
                phaseEnds:
                    type: string
                    pattern: '^-?[0-9]+$'
                    description: 0 if the phase has no end.
                lastTradingDay:
                    type: integer
                    description: yyyymmdd, 0 for none.
                    format: uint32
            required: [halted, delisted, phase, phaseEnds, lastTradingDay]
        FeedTransaction:
            type: object
            properties:
                position:
                    type: string
                    description: Store it together with the effects of the events. Empty if more is set.
                events:
                    type: array
                    items:
                        $ref: '#/components/schemas/FeedEvent'
                more:
                    type: boolean
                    description: Always false over HTTP.
                act:
                    allOf:
                        - $ref: '#/components/schemas/FeedAct'
                    description: Set with the position, if the request has an author or a reason. Traders do not get it.
                sequence:
                    type: string
                    pattern: '^[0-9]+$'
                    description: |-
                        Set with the position: your own engine's number of this transaction. It is 0 for the exchange, for listings, and
                         without events. It is also 0 before the first sequence mark, if the mark before your position was trimmed.
                cluster:
                    type: string
                    description: 'Only in the common feed: the cluster of the events. Set with the position. Ids and accounts belong to their cluster.'
                absent:
                    allOf:
                        - $ref: '#/components/schemas/FeedAbsent'
                    description: Only in the common feed's messages without events, while a cluster cannot be read. One is sent at each change.
            description: |-
                Transaction has the selected events of one request to the engine. A message without events only reports the position:
                 at the start, after 5 s of silence, and at the end.
            required: [position, events, more, sequence]
        FeedTransfer:
            type: object
            properties:
                account:
                    type: string
                    pattern: '^[0-9]+$'
                reference:
                    type: string
                    pattern: '^[0-9]+$'
                asset:
                    type: string
                    description: The currency or asset of amount and balance.
                amount:
                    type: string
                balance:
                    type: string
                    description: After the transfer. Empty for your own engine, which states balances in events of their own.
                volume:
                    type: string
                    pattern: '^-?[0-9]+$'
                    description: Set if lots of the event's instrument were moved. amount is then the change of the balance.
                accountText:
                    type: string
                referenceText:
                    type: string
            required: [account, reference, asset, amount, balance, accountText, referenceText]
        FeedTrimmed:
            type: object
            properties:
                globalSeq:
                    type: string
                    pattern: '^[0-9]+$'
                    description: No event after this global sequence number is missing, and none after this time.
                time:
                    type: string
                    pattern: '^-?[0-9]+$'
                lake:
                    type: string
                cluster:
                    type: string
                    description: Only in the common feed.
            description: Trimmed says from when on the answer of a server of v0.8 is whole.
            required: [globalSeq, time, lake, cluster]
        SidecarAccountOpened:
            type: object
            properties:
                account:
                    oneOf: [{type: string, pattern: '^[0-9]+$'}, {type: integer, format: int64, minimum: 0}]
                participant:
                    type: string
                accountText:
                    type: string
            description: |-
                AccountOpened gives a new account to a participant, whose followers then see its events. Other accounts need none.
                 The owner never changes.
            required: [participant]
            additionalProperties: false
        SidecarAccountUpdate:
            type: object
            properties:
                account:
                    oneOf: [{type: string, pattern: '^[0-9]+$'}, {type: integer, format: int64, minimum: 0}]
                balance:
                    oneOf: [{type: string, pattern: '^(-?[0-9]+(\.[0-9]+)?([eE][+-]?[0-9]+)?)?$'}, {type: number}]
                frozen:
                    oneOf: [{type: string, pattern: '^(-?[0-9]+(\.[0-9]+)?([eE][+-]?[0-9]+)?)?$'}, {type: number}]
                margin:
                    oneOf: [{type: string, pattern: '^(-?[0-9]+(\.[0-9]+)?([eE][+-]?[0-9]+)?)?$'}, {type: number}]
                realised:
                    oneOf: [{type: string, pattern: '^(-?[0-9]+(\.[0-9]+)?([eE][+-]?[0-9]+)?)?$'}, {type: number}]
                fees:
                    oneOf: [{type: string, pattern: '^(-?[0-9]+(\.[0-9]+)?([eE][+-]?[0-9]+)?)?$'}, {type: number}]
                long:
                    oneOf: [{type: string, pattern: '^-?[0-9]+$'}, {type: integer, format: int64}]
                short:
                    oneOf: [{type: string, pattern: '^-?[0-9]+$'}, {type: integer, format: int64}]
                accountText:
                    type: string
                longIsZero:
                    type: boolean
                    description: 'Protobuf does not send a 0, so these state it. In JSON, "long": 0 does the same.'
                shortIsZero:
                    type: boolean
            description: |-
                AccountUpdate is the state of an account after the transaction. The fields from realised on cover only the event's
                 instrument.
            additionalProperties: false
        SidecarAdjustment:
            type: object
            properties:
                account:
                    oneOf: [{type: string, pattern: '^[0-9]+$'}, {type: integer, format: int64, minimum: 0}]
                asset:
                    type: string
                    description: Empty for the cluster's currency.
                amount:
                    oneOf: [{type: string, pattern: '^(-?[0-9]+(\.[0-9]+)?([eE][+-]?[0-9]+)?)?$'}, {type: number}]
                    description: Negative if the account pays.
                reason:
                    type: string
                    description: Up to 100 bytes, such as "funding", "rebate" or "liquidation".
                reference:
                    oneOf: [{type: string, pattern: '^[0-9]+$'}, {type: integer, format: int64, minimum: 0}]
                    description: The engine's id of the adjustment.
                accountText:
                    type: string
                referenceText:
                    type: string
            description: |-
                Adjustment changes an account's money for another cause than a trade or a transfer. It states no balance: add a
                 Balance or an AccountUpdate for that. Account, amount and reason are required.
            required: [amount, reason]
            additionalProperties: false
        SidecarAmend:
            type: object
            properties:
                orderId:
                    oneOf: [{type: string, pattern: '^[0-9]+$'}, {type: integer, format: int64, minimum: 0}]
                price:
                    oneOf: [{type: string, pattern: '^(-?[0-9]+(\.[0-9]+)?([eE][+-]?[0-9]+)?)?$'}, {type: number}]
                volume:
                    oneOf: [{type: string, pattern: '^-?[0-9]+$'}, {type: integer, format: int64}]
                    description: Lots left after the change.
                side:
                    type: string
                    enum: [unspecified, buy, sell, SIDE_UNSPECIFIED, SIDE_BUY, SIDE_SELL]
                account:
                    oneOf: [{type: string, pattern: '^[0-9]+$'}, {type: integer, format: int64, minimum: 0}]
                clientOrderId:
                    oneOf: [{type: string, pattern: '^[0-9]+$'}, {type: integer, format: int64, minimum: 0}]
                offset:
                    type: string
                    enum: [unspecified, open, close, close_today, close_any, net, reduce, close_position, OFFSET_UNSPECIFIED, OFFSET_OPEN, OFFSET_CLOSE, OFFSET_CLOSE_TODAY, OFFSET_CLOSE_ANY, OFFSET_NET, OFFSET_REDUCE, OFFSET_CLOSE_POSITION]
                oldPrice:
                    oneOf: [{type: string, pattern: '^(-?[0-9]+(\.[0-9]+)?([eE][+-]?[0-9]+)?)?$'}, {type: number}]
                oldVolume:
                    oneOf: [{type: string, pattern: '^-?[0-9]+$'}, {type: integer, format: int64}]
                keptPriority:
                    type: boolean
                orderText:
                    type: string
                clientOrderText:
                    type: string
                accountText:
                    type: string
                quantity:
                    oneOf: [{type: string, pattern: '^(-?[0-9]+(\.[0-9]+)?([eE][+-]?[0-9]+)?)?$'}, {type: number}]
                    description: What is left after the change.
                oldQuantity:
                    oneOf: [{type: string, pattern: '^(-?[0-9]+(\.[0-9]+)?([eE][+-]?[0-9]+)?)?$'}, {type: number}]
            description: The id is required. With a volume, so are price and side. Otherwise what it does not state stays as it was.
            additionalProperties: false
        SidecarBackup:
            type: object
            properties:
                exported:
                    type: string
                    pattern: '^[0-9]+$'
                    description: The position up to which it is complete; 0 if no exporter has said so.
                lagRecords:
                    type: string
                    pattern: '^[0-9]+$'
                    description: The durable records that it lacks.
                problem:
                    type: string
                    description: Why it is stuck or not whole, or why its state is unknown; otherwise empty.
                unfinishedRows:
                    type: string
                    pattern: '^[0-9]+$'
                    description: The rows that the exporter has yet to rewrite with their texts, fees and quantity. Their records are whole.
            description: Backup says how far the lake is.
            required: [exported, lagRecords, problem, unfinishedRows]
        SidecarBalance:
            type: object
            properties:
                account:
                    oneOf: [{type: string, pattern: '^[0-9]+$'}, {type: integer, format: int64, minimum: 0}]
                asset:
                    type: string
                    description: Empty for the cluster's currency.
                total:
                    oneOf: [{type: string, pattern: '^(-?[0-9]+(\.[0-9]+)?([eE][+-]?[0-9]+)?)?$'}, {type: number}]
                locked:
                    oneOf: [{type: string, pattern: '^(-?[0-9]+(\.[0-9]+)?([eE][+-]?[0-9]+)?)?$'}, {type: number}]
                    description: The part of total that is held for resting orders.
                accountText:
                    type: string
            description: Balance is what an account has of one asset after the transaction.
            additionalProperties: false
        SidecarCancel:
            type: object
            properties:
                orderId:
                    oneOf: [{type: string, pattern: '^[0-9]+$'}, {type: integer, format: int64, minimum: 0}]
                price:
                    oneOf: [{type: string, pattern: '^(-?[0-9]+(\.[0-9]+)?([eE][+-]?[0-9]+)?)?$'}, {type: number}]
                volume:
                    oneOf: [{type: string, pattern: '^-?[0-9]+$'}, {type: integer, format: int64}]
                    description: Lots cancelled. If the order has more, they stay in the book.
                side:
                    type: string
                    enum: [unspecified, buy, sell, SIDE_UNSPECIFIED, SIDE_BUY, SIDE_SELL]
                account:
                    oneOf: [{type: string, pattern: '^[0-9]+$'}, {type: integer, format: int64, minimum: 0}]
                clientOrderId:
                    oneOf: [{type: string, pattern: '^[0-9]+$'}, {type: integer, format: int64, minimum: 0}]
                offset:
                    type: string
                    enum: [unspecified, open, close, close_today, close_any, net, reduce, close_position, OFFSET_UNSPECIFIED, OFFSET_OPEN, OFFSET_CLOSE, OFFSET_CLOSE_TODAY, OFFSET_CLOSE_ANY, OFFSET_NET, OFFSET_REDUCE, OFFSET_CLOSE_POSITION]
                reason:
                    type: string
                    enum: [unspecified, user, ioc, fok, end_of_day, own, funds, position, position_limit, self_trade, would_trade, limits, book_full, backlog, carried, stopped, participant_limit, reduce_only, countdown, operator, CANCEL_REASON_UNSPECIFIED, CANCEL_REASON_USER, CANCEL_REASON_IOC, CANCEL_REASON_FOK, CANCEL_REASON_END_OF_DAY, CANCEL_REASON_OWN, CANCEL_REASON_FUNDS, CANCEL_REASON_POSITION, CANCEL_REASON_POSITION_LIMIT, CANCEL_REASON_SELF_TRADE, CANCEL_REASON_WOULD_TRADE, CANCEL_REASON_LIMITS, CANCEL_REASON_BOOK_FULL, CANCEL_REASON_BACKLOG, CANCEL_REASON_CARRIED, CANCEL_REASON_STOPPED, CANCEL_REASON_PARTICIPANT_LIMIT, CANCEL_REASON_REDUCE_ONLY, CANCEL_REASON_COUNTDOWN, CANCEL_REASON_OPERATOR]
                orderText:
                    type: string
                clientOrderText:
                    type: string
                accountText:
                    type: string
                quantity:
                    oneOf: [{type: string, pattern: '^(-?[0-9]+(\.[0-9]+)?([eE][+-]?[0-9]+)?)?$'}, {type: number}]
                    description: What is cancelled. If the order has more, that stays in the book.
            description: Only the id is required. A cancel without a volume, and with no quantity or 0, ends all that is left.
            additionalProperties: false
        SidecarDelisting:
            type: object
            properties: {}
            description: Delisting ends an instrument. Only adjustments, rejections and other events may name it afterwards, until List lists it again.
            additionalProperties: false
        SidecarEvent:
            type: object
            properties:
                instrument:
                    type: string
                    description: Of all but account_opened, deposit, withdrawal and balance. An adjustment, a rejection or an other event may have one.
                trade:
                    $ref: '#/components/schemas/SidecarTrade'
                order:
                    $ref: '#/components/schemas/SidecarOrder'
                amend:
                    $ref: '#/components/schemas/SidecarAmend'
                cancel:
                    $ref: '#/components/schemas/SidecarCancel'
                accountUpdate:
                    $ref: '#/components/schemas/SidecarAccountUpdate'
                accountOpened:
                    $ref: '#/components/schemas/SidecarAccountOpened'
                bust:
                    allOf:
                        - $ref: '#/components/schemas/SidecarTrade'
                    description: Undoes the latest standing trade with its id, price and quantity, and refunds that trade's fees. If there is none, it changes nothing.
                deposit:
                    $ref: '#/components/schemas/SidecarTransfer'
                withdrawal:
                    $ref: '#/components/schemas/SidecarTransfer'
                balance:
                    $ref: '#/components/schemas/SidecarBalance'
                adjustment:
                    $ref: '#/components/schemas/SidecarAdjustment'
                settlement:
                    $ref: '#/components/schemas/SidecarSettlement'
                delisting:
                    $ref: '#/components/schemas/SidecarDelisting'
                trigger:
                    allOf:
                        - $ref: '#/components/schemas/SidecarOrder'
                    description: A stop order has reached its trigger price, and enters the book. Without a volume it needs only the order's id.
                rejection:
                    $ref: '#/components/schemas/SidecarRejection'
                tradingState:
                    $ref: '#/components/schemas/SidecarTradingState'
                other:
                    $ref: '#/components/schemas/SidecarOther'
                data:
                    type: string
                    format: byte
                    description: 'Up to 256 bytes of the engine''s own, for all but account_opened and delisting. In JSON they are base64: put a text into fields.'
                fields:
                    type: object
                    additionalProperties: {oneOf: [{type: string, nullable: true}, {type: number}, {type: boolean}]}
                    description: |-
                        The venue's own fields: up to 64, whose keys and values have up to 4,096 bytes together. In JSON, a number or a boolean
                         counts as its text, and null as no field.
            description: It has exactly one body, such as trade or order. The others are left out.
            additionalProperties: false
        SidecarListRequest:
            type: object
            properties:
                listings:
                    type: array
                    items:
                        $ref: '#/components/schemas/SidecarListing'
                engine:
                    type: string
                    description: See PublishRequest.
                after:
                    oneOf: [{type: string, pattern: '^[0-9]+$'}, {type: integer, format: int64, minimum: 0}]
                    description: |-
                        The sequence number of the engine's last transaction before this call, 0 for none. The call fails with
                         FAILED_PRECONDITION if a takeover has lost that transaction, or if it would change something after a later one.
                         Set it when you change a tick. Without it, the listings take effect after whichever transaction is the last.
                run:
                    oneOf: [{type: string, pattern: '^[0-9]+$'}, {type: integer, format: int64, minimum: 0}]
                    description: See PublishRequest.
            additionalProperties: false
        SidecarListing:
            type: object
            properties:
                instrument:
                    type: string
                    description: Up to 64 bytes of printable UTF-8, like base, quote and every other asset.
                tick:
                    oneOf: [{type: string, pattern: '^(-?[0-9]+(\.[0-9]+)?([eE][+-]?[0-9]+)?)?$'}, {type: number}]
                    description: |-
                        Only events with a volume need it. The prices of such orders are multiples of it. Trades, cancels and busts may also be on an
                         earlier tick. Without it, the tick stays as it is.
                base:
                    type: string
                    description: |-
                        The traded asset, the asset of prices, and how much of base a volume of 1 is. Each is optional. Once stated it never
                         changes, and need not be repeated.
                quote:
                    type: string
                lot:
                    oneOf: [{type: string, pattern: '^(-?[0-9]+(\.[0-9]+)?([eE][+-]?[0-9]+)?)?$'}, {type: number}]
                fields:
                    type: object
                    additionalProperties: {oneOf: [{type: string, nullable: true}, {type: number}, {type: boolean}]}
                    description: As in Event, such as a strike. They replace all earlier ones. Without any, those stay.
            required: [instrument]
            additionalProperties: false
        SidecarOrder:
            type: object
            properties:
                orderId:
                    oneOf: [{type: string, pattern: '^[0-9]+$'}, {type: integer, format: int64, minimum: 0}]
                price:
                    oneOf: [{type: string, pattern: '^(-?[0-9]+(\.[0-9]+)?([eE][+-]?[0-9]+)?)?$'}, {type: number}]
                volume:
                    oneOf: [{type: string, pattern: '^-?[0-9]+$'}, {type: integer, format: int64}]
                side:
                    type: string
                    enum: [unspecified, buy, sell, SIDE_UNSPECIFIED, SIDE_BUY, SIDE_SELL]
                account:
                    oneOf: [{type: string, pattern: '^[0-9]+$'}, {type: integer, format: int64, minimum: 0}]
                clientOrderId:
                    oneOf: [{type: string, pattern: '^[0-9]+$'}, {type: integer, format: int64, minimum: 0}]
                offset:
                    type: string
                    enum: [unspecified, open, close, close_today, close_any, net, reduce, close_position, OFFSET_UNSPECIFIED, OFFSET_OPEN, OFFSET_CLOSE, OFFSET_CLOSE_TODAY, OFFSET_CLOSE_ANY, OFFSET_NET, OFFSET_REDUCE, OFFSET_CLOSE_POSITION]
                kind:
                    type: string
                    enum: [unspecified, limit, market, post_only, KIND_UNSPECIFIED, KIND_LIMIT, KIND_MARKET, KIND_POST_ONLY]
                timeInForce:
                    type: string
                    enum: [unspecified, gfd, ioc, fok, gtc, gtd, TIME_IN_FORCE_UNSPECIFIED, TIME_IN_FORCE_GFD, TIME_IN_FORCE_IOC, TIME_IN_FORCE_FOK, TIME_IN_FORCE_GTC, TIME_IN_FORCE_GTD]
                orderText:
                    type: string
                clientOrderText:
                    type: string
                accountText:
                    type: string
                quantity:
                    oneOf: [{type: string, pattern: '^(-?[0-9]+(\.[0-9]+)?([eE][+-]?[0-9]+)?)?$'}, {type: number}]
                trigger:
                    type: string
                    enum: [unspecified, rise, fall, TRIGGER_UNSPECIFIED, TRIGGER_RISE, TRIGGER_FALL]
                    description: A stop order waits outside the book until a trigger event. With a volume it needs its trigger_price.
                triggerPrice:
                    oneOf: [{type: string, pattern: '^(-?[0-9]+(\.[0-9]+)?([eE][+-]?[0-9]+)?)?$'}, {type: number}]
                validUntil:
                    oneOf: [{type: string, pattern: '^[0-9]+$'}, {type: integer, format: int64, minimum: 0}]
                    description: yyyymmdd of a GTD order's last day.
                display:
                    oneOf: [{type: string, pattern: '^-?[0-9]+$'}, {type: integer, format: int64}]
                    description: 'An iceberg''s visible part: in lots with a volume, and otherwise as a quantity.'
                displayQuantity:
                    oneOf: [{type: string, pattern: '^(-?[0-9]+(\.[0-9]+)?([eE][+-]?[0-9]+)?)?$'}, {type: number}]
            description: Id and side are required. With a volume, so is the price, except in a market order.
            additionalProperties: false
        SidecarOther:
            type: object
            properties:
                kind:
                    type: string
                    description: 'Required: up to 100 bytes, such as "recall-request".'
                account:
                    oneOf: [{type: string, pattern: '^[0-9]+$'}, {type: integer, format: int64, minimum: 0}]
                orderId:
                    oneOf: [{type: string, pattern: '^[0-9]+$'}, {type: integer, format: int64, minimum: 0}]
                accountText:
                    type: string
                orderText:
                    type: string
            description: Other is any event that has no message here. Its content goes into the event's fields. Its instrument need not exist.
            required: [kind]
            additionalProperties: false
        SidecarPublishRequest:
            type: object
            properties:
                transactions:
                    type: array
                    items:
                        $ref: '#/components/schemas/SidecarTransaction'
                durable:
                    type: boolean
                    description: |-
                        Answer only when all that is published is on the disks of a quorum. Otherwise the answer comes at once, and the
                         transactions survive a lone sidecar's process but not its machine. With no transactions, the call only waits, and needs after.
                after:
                    oneOf: [{type: string, pattern: '^[0-9]+$'}, {type: integer, format: int64, minimum: 0}]
                    description: |-
                        The sequence number before the first transaction's, 0 for none. Default: one less. It keeps requests that overtake
                         each other, a takeover, or a sidecar that has lost its disk, from leaving a hole.
                engine:
                    type: string
                    description: |-
                        The engine's name: up to 128 letters, digits and the signs . _ - /. A cluster keeps the first name that it gets, and refuses
                         others. From then on it refuses a request without a name too.
                run:
                    oneOf: [{type: string, pattern: '^[0-9]+$'}, {type: integer, format: int64, minimum: 0}]
                    description: |-
                        The Status.run that has taken your earlier transactions. If it is set, any other run refuses the request. Then send again
                         all that was not durable.
                author:
                    oneOf: [{type: string, pattern: '^[0-9]+$'}, {type: integer, format: int64, minimum: 0}]
                    description: |-
                        For processes that share an engine, and so may choose the same sequence number: a random number that stands for the caller.
                         If it is set, a transaction that this run has stored for another caller is a conflict, even if it is equal.
            additionalProperties: false
        SidecarRejection:
            type: object
            properties:
                request:
                    type: string
                    description: '"submit", "amend", "cancel" or another text of up to 100 bytes.'
                cause:
                    type: string
                    description: Up to 100 bytes, such as "insufficient-funds".
                orderId:
                    oneOf: [{type: string, pattern: '^[0-9]+$'}, {type: integer, format: int64, minimum: 0}]
                price:
                    oneOf: [{type: string, pattern: '^(-?[0-9]+(\.[0-9]+)?([eE][+-]?[0-9]+)?)?$'}, {type: number}]
                quantity:
                    oneOf: [{type: string, pattern: '^(-?[0-9]+(\.[0-9]+)?([eE][+-]?[0-9]+)?)?$'}, {type: number}]
                volume:
                    oneOf: [{type: string, pattern: '^-?[0-9]+$'}, {type: integer, format: int64}]
                side:
                    type: string
                    enum: [unspecified, buy, sell, SIDE_UNSPECIFIED, SIDE_BUY, SIDE_SELL]
                account:
                    oneOf: [{type: string, pattern: '^[0-9]+$'}, {type: integer, format: int64, minimum: 0}]
                clientOrderId:
                    oneOf: [{type: string, pattern: '^[0-9]+$'}, {type: integer, format: int64, minimum: 0}]
                offset:
                    type: string
                    enum: [unspecified, open, close, close_today, close_any, net, reduce, close_position, OFFSET_UNSPECIFIED, OFFSET_OPEN, OFFSET_CLOSE, OFFSET_CLOSE_TODAY, OFFSET_CLOSE_ANY, OFFSET_NET, OFFSET_REDUCE, OFFSET_CLOSE_POSITION]
                kind:
                    type: string
                    enum: [unspecified, limit, market, post_only, KIND_UNSPECIFIED, KIND_LIMIT, KIND_MARKET, KIND_POST_ONLY]
                timeInForce:
                    type: string
                    enum: [unspecified, gfd, ioc, fok, gtc, gtd, TIME_IN_FORCE_UNSPECIFIED, TIME_IN_FORCE_GFD, TIME_IN_FORCE_IOC, TIME_IN_FORCE_FOK, TIME_IN_FORCE_GTC, TIME_IN_FORCE_GTD]
                triggerPrice:
                    oneOf: [{type: string, pattern: '^(-?[0-9]+(\.[0-9]+)?([eE][+-]?[0-9]+)?)?$'}, {type: number}]
                orderText:
                    type: string
                clientOrderText:
                    type: string
                accountText:
                    type: string
            description: |-
                Rejection is a request that had no effect, as its sender stated it. Nothing is required, and nothing has a default. Its
                 instrument need not exist, and is not listed for it.
            additionalProperties: false
        SidecarSettlement:
            type: object
            properties:
                day:
                    oneOf: [{type: string, pattern: '^[0-9]+$'}, {type: integer, format: int64, minimum: 0}]
                    description: yyyymmdd
                price:
                    oneOf: [{type: string, pattern: '^(-?[0-9]+(\.[0-9]+)?([eE][+-]?[0-9]+)?)?$'}, {type: number}]
                    description: It need not be on the tick.
                final:
                    type: boolean
                    description: The instrument has expired.
            description: |-
                Settlement states the price at the end of a trading day, or at the expiry. It moves no money and cancels no order.
                 Day and price are required.
            required: [day, price]
            additionalProperties: false
        SidecarStatus:
            type: object
            properties:
                sequence:
                    type: string
                    pattern: '^[0-9]+$'
                    description: |-
                        The engine's number of the last published transaction, 0 for none. In the answer to List or a durable Publish, that
                         transaction is durable. After a takeover, it can be lower than in other answers before.
                durableSequence:
                    type: string
                    pattern: '^[0-9]+$'
                    description: The engine's number of the last durable transaction, 0 for none. The engine may drop its input up to there.
                published:
                    type: string
                    pattern: '^[0-9]+$'
                    description: |-
                        The position of the last published record, the one up to which all are durable, and the one up to which the
                         instruments' shards have them too.
                durable:
                    type: string
                    pattern: '^[0-9]+$'
                delivered:
                    type: string
                    pattern: '^[0-9]+$'
                refused:
                    type: string
                    pattern: '^[0-9]+$'
                    description: How often the backlog was full.
                delay:
                    type: string
                    description: Why delivery is held up; empty while it runs.
                backup:
                    allOf:
                        - $ref: '#/components/schemas/SidecarBackup'
                    description: Only GetStatus sets this field and the next two.
                engine:
                    type: string
                    description: The name of the cluster's engine; empty if it has none.
                instrumentFaults:
                    type: array
                    items:
                        type: string
                    description: Why values of --instrument are skipped, one text for each instrument.
                role:
                    type: string
                    description: In a pair, GetStatus says whether the sidecar that was called is "active" or "standby", and whether the standby could take over.
                standbyReady:
                    type: boolean
                takes:
                    type: array
                    items:
                        type: string
                    description: 'What the sidecar takes: "quantity", "fields", "order_life", "other" and "unstated". One of v0.8 lacks the last.'
                run:
                    type: string
                    pattern: '^[0-9]+$'
                    description: |-
                        A random number that changes when the sidecar restarts or its standby takes over. Only then can a transaction that is
                         not durable be lost. A sidecar of v0.8 has none.
            description: A position counts records, like global_seq in the feed and in SQL.
            required: [sequence, durableSequence, published, durable, delivered, refused, delay, engine, instrumentFaults, role, standbyReady, takes, run]
        SidecarTrade:
            type: object
            properties:
                tradeId:
                    oneOf: [{type: string, pattern: '^[0-9]+$'}, {type: integer, format: int64, minimum: 0}]
                price:
                    oneOf: [{type: string, pattern: '^(-?[0-9]+(\.[0-9]+)?([eE][+-]?[0-9]+)?)?$'}, {type: number}]
                volume:
                    oneOf: [{type: string, pattern: '^-?[0-9]+$'}, {type: integer, format: int64}]
                takerSide:
                    type: string
                    enum: [unspecified, buy, sell, SIDE_UNSPECIFIED, SIDE_BUY, SIDE_SELL]
                makerOrderId:
                    oneOf: [{type: string, pattern: '^[0-9]+$'}, {type: integer, format: int64, minimum: 0}]
                makerAccount:
                    oneOf: [{type: string, pattern: '^[0-9]+$'}, {type: integer, format: int64, minimum: 0}]
                makerFee:
                    oneOf: [{type: string, pattern: '^(-?[0-9]+(\.[0-9]+)?([eE][+-]?[0-9]+)?)?$'}, {type: number}]
                makerOffset:
                    type: string
                    enum: [unspecified, open, close, close_today, close_any, net, reduce, close_position, OFFSET_UNSPECIFIED, OFFSET_OPEN, OFFSET_CLOSE, OFFSET_CLOSE_TODAY, OFFSET_CLOSE_ANY, OFFSET_NET, OFFSET_REDUCE, OFFSET_CLOSE_POSITION]
                takerOrderId:
                    oneOf: [{type: string, pattern: '^[0-9]+$'}, {type: integer, format: int64, minimum: 0}]
                takerAccount:
                    oneOf: [{type: string, pattern: '^[0-9]+$'}, {type: integer, format: int64, minimum: 0}]
                takerFee:
                    oneOf: [{type: string, pattern: '^(-?[0-9]+(\.[0-9]+)?([eE][+-]?[0-9]+)?)?$'}, {type: number}]
                takerOffset:
                    type: string
                    enum: [unspecified, open, close, close_today, close_any, net, reduce, close_position, OFFSET_UNSPECIFIED, OFFSET_OPEN, OFFSET_CLOSE, OFFSET_CLOSE_TODAY, OFFSET_CLOSE_ANY, OFFSET_NET, OFFSET_REDUCE, OFFSET_CLOSE_POSITION]
                makerFeeAsset:
                    type: string
                    description: Empty for the cluster's currency. A fee that names its asset may have 20 digits before the point and 18 after.
                takerFeeAsset:
                    type: string
                tradeText:
                    type: string
                makerOrderText:
                    type: string
                takerOrderText:
                    type: string
                makerAccountText:
                    type: string
                takerAccountText:
                    type: string
                quantity:
                    oneOf: [{type: string, pattern: '^(-?[0-9]+(\.[0-9]+)?([eE][+-]?[0-9]+)?)?$'}, {type: number}]
                    description: Of the base asset; above 0.
                noTaker:
                    type: boolean
                    description: As in an auction. The maker fields are the buyer's, and the taker fields the seller's.
                takerSideUnknown:
                    type: boolean
            description: |-
                Id, price, and quantity or volume are required. A trade that names both accounts also needs one of taker_side, no_taker and
                 taker_side_unknown.
            required: [price]
            additionalProperties: false
        SidecarTradingState:
            type: object
            properties:
                halted:
                    type: boolean
                phase:
                    type: string
                    enum: [unspecified, continuous, auction, match, closed, PHASE_UNSPECIFIED, PHASE_CONTINUOUS, PHASE_AUCTION, PHASE_MATCH, PHASE_CLOSED]
                phaseEnds:
                    oneOf: [{type: string, pattern: '^([0-9]+|[0-9]{4}-[0-9]{2}-[0-9]{2}[Tt ].+)$', description: 'Digits, or a time as in RFC 3339.'}, {type: integer, format: int64}]
                    description: Unix nanoseconds, 0 if the phase has no end.
                lastTradingDay:
                    oneOf: [{type: string, pattern: '^[0-9]+$'}, {type: integer, format: int64, minimum: 0}]
                    description: yyyymmdd, 0 for none.
            description: TradingState says how an instrument trades from now on. It lists the instrument if need be, and changes no check.
            additionalProperties: false
        SidecarTransaction:
            type: object
            properties:
                sequence:
                    oneOf: [{type: string, pattern: '^[0-9]+$'}, {type: integer, format: int64, minimum: 0}]
                    description: The engine's own number. Numbers rise, from 1 on, and may have gaps.
                events:
                    type: array
                    items:
                        $ref: '#/components/schemas/SidecarEvent'
                    description: From 1 to 65,536; fewer if they have texts, data or assets of fees.
                    minItems: 1
                    maxItems: 65536
                time:
                    oneOf: [{type: string, pattern: '^([0-9]+|[0-9]{4}-[0-9]{2}-[0-9]{2}[Tt ].+)$', description: 'Digits, or a time as in RFC 3339.'}, {type: integer, format: int64}]
                    description: 'Unix nanoseconds. Default: the present.'
                callTime:
                    oneOf: [{type: string, pattern: '^([0-9]+|[0-9]{4}-[0-9]{2}-[0-9]{2}[Tt ].+)$', description: 'Digits, or a time as in RFC 3339.'}, {type: integer, format: int64}]
                    description: |-
                        The caller's clock, in Unix nanoseconds. It takes the place of the present, unless it is later. Unlike time, it is not
                         compared when the transaction is repeated.
            required: [sequence, events]
            additionalProperties: false
        SidecarTransfer:
            type: object
            properties:
                account:
                    oneOf: [{type: string, pattern: '^[0-9]+$'}, {type: integer, format: int64, minimum: 0}]
                asset:
                    type: string
                    description: Empty for the cluster's currency.
                amount:
                    oneOf: [{type: string, pattern: '^(-?[0-9]+(\.[0-9]+)?([eE][+-]?[0-9]+)?)?$'}, {type: number}]
                    description: Above 0.
                reference:
                    oneOf: [{type: string, pattern: '^[0-9]+$'}, {type: integer, format: int64, minimum: 0}]
                    description: The engine's id of the transfer.
                accountText:
                    type: string
                referenceText:
                    type: string
            description: 'Transfer states no balance: add a Balance for that. Account and amount are required.'
            required: [amount]
            additionalProperties: false
        Status:
            type: object
            properties:
                code:
                    type: integer
                    description: |-
                        The code of gRPC, which says more than the status of HTTP.
                          3   INVALID_ARGUMENT     400
                          4   DEADLINE_EXCEEDED    504
                          5   NOT_FOUND            404
                          6   ALREADY_EXISTS       409
                          7   PERMISSION_DENIED    403
                          8   RESOURCE_EXHAUSTED   429
                          9   FAILED_PRECONDITION  400
                          10  ABORTED              409
                          11  OUT_OF_RANGE         410
                          12  UNIMPLEMENTED        501
                          14  UNAVAILABLE          503
                          15  DATA_LOSS            409
                          16  UNAUTHENTICATED      401
                        Any other has the status 500.
                    format: int32
                message:
                    type: string
                    description: For a person. It may change.
                details:
                    type: array
                    items:
                        oneOf: [{$ref: '#/components/schemas/Refusal'}, {$ref: '#/components/schemas/PositionError'}]
                    description: For a program.
            description: An error.
            required: [code, message]
        Refusal:
            type: object
            description: Says how far a request to publish or list has got. A field other than index is left out if it is 0.
            required: ['@type', cause]
            properties:
                '@type': {type: string, enum: [type.googleapis.com/countinghouse.sidecar.v1.Refusal]}
                index: {type: integer, description: 'The place of the refused transaction in the request, from 0. It is absent if no single transaction is at fault.'}
                taken: {type: integer, description: 'How many transactions are stored, from the first on. It can be less than index.'}
                cause: {type: string, description: 'The message, without the sequence number before it.'}
                last: {type: string, pattern: '^[0-9]+$', description: The number of the last published transaction.}
                run: {type: string, pattern: '^[0-9]+$', description: As in SidecarStatus. It and last are absent if the request could not be decoded.}
        PositionError:
            type: object
            description: Says why the feed cannot go on from a position.
            required: ['@type', reason]
            properties:
                '@type': {type: string, enum: [type.googleapis.com/countinghouse.feed.v1.PositionError]}
                reason: {type: string, enum: [trimmed, rewritten]}
                resume: {type: string, description: 'The position from which the feed can go on, if that is known.'}
                lake: {type: string, description: Where trimmed records are.}
                cluster: {type: string, description: 'In the common feed, the cluster that cannot go on.'}
        StreamEvent:
            description: A server-sent event of the feed, whose data is JSON. Its id is the position. One named position has no events.
            oneOf:
                - type: object
                  required: [id, data]
                  properties:
                    event: {type: string, enum: [position]}
                    id: {type: string}
                    data: {$ref: '#/components/schemas/FeedTransaction'}
                - type: object
                  required: [event, data]
                  properties:
                    event: {type: string, enum: [error]}
                    data: {$ref: '#/components/schemas/Status'}
        SqlRequest:
            type: object
            required: [sql]
            additionalProperties: false
            properties:
                sql: {type: string}
                parameters:
                    type: array
                    description: The values of $1, $2 and so on.
                    items: {oneOf: [{type: string, nullable: true}, {type: number}, {type: boolean}]}
        SqlResult:
            type: object
            required: [columns, rows, truncated]
            properties:
                columns:
                    type: array
                    items: {$ref: '#/components/schemas/SqlColumn'}
                rows:
                    type: array
                    description: Each value is its exact text, or null.
                    items:
                        type: array
                        items: {type: string, nullable: true}
                truncated:
                    type: boolean
                    description: Rows are missing. That happens only with maxRows.
        SqlColumn:
            type: object
            required: [name, type]
            properties:
                name: {type: string}
                type:
                    type: string
                    description: PostgreSQL's name, such as text, int8, numeric or timestamptz.
        Overview:
            type: object
            required: [time, problems, clusters, hasSql]
            properties:
                time: {type: string, description: Unix nanoseconds.}
                problems:
                    type: array
                    description: What needs attention. It is empty if all is well.
                    items: {type: string}
                clusters:
                    type: array
                    items: {$ref: '#/components/schemas/OverviewCluster'}
                hasSql: {type: boolean, description: The SQL server answers.}
                disk: {$ref: '#/components/schemas/OverviewDisk'}
        OverviewCluster:
            type: object
            required: [name, state]
            properties:
                name: {type: string}
                state:
                    type: string
                    description: >-
                        running, starting or down; ended if only its lake is left, as of imported trades; elsewhere if another process writes it.
                status: {$ref: '#/components/schemas/SidecarStatus'}
        OverviewDisk:
            type: object
            description: Of the file systems that hold records, the one with the least room.
            required: [freeBytes, totalBytes]
            properties:
                freeBytes: {type: string}
                totalBytes: {type: string}
    securitySchemes:
        key:
            type: http
            scheme: bearer
            description: A key that countinghouse up has printed. On loopback, root and the user who runs it need none.
tags:
    - name: Feed
    - name: Lookups
      description: |-
        Lookups serves a venue's own pages. Its lists have the newest first. Every server of the feed serves it, and a trader finds what the
         feed would give it. An answer has all that was durable when the call began, from the shards, the lake, imports and ended clusters.
         If a part cannot be searched, the call fails: call again after UNAVAILABLE and RESOURCE_EXHAUSTED.

         Give an id as a number or as a text. If your own engine has given both, either finds it, or the text is refused.
    - name: Sidecar
servers:
    - url: /
security:
    - {}
    - key: []
