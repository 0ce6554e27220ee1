# Generated with protoc-gen-openapi
# https://github.com/google/gnostic/tree/master/cmd/protoc-gen-openapi

openapi: 3.0.3
info:
    title: Countinghouse
    version: v1
paths:
    /v1/accounts:
        post:
            tags:
                - Accounts
            operationId: Accounts_OpenAccount
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/OpenAccountRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/AccountResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Status'
    /v1/accounts/{account}:
        get:
            tags:
                - Accounts
            operationId: Accounts_Account
            parameters:
                - name: account
                  in: path
                  required: true
                  schema:
                    type: string
                - name: current
                  in: query
                  description: |-
                    Get the answer from the active exchange, so that it reflects every request answered before. Otherwise a standby may
                     answer from its own state, which is a few milliseconds older.
                  schema:
                    type: boolean
                - name: limit
                  in: query
                  description: |-
                    Positions in the answer, by name: at most 10000. With 0 it has all, and 20000 of them can exceed the 4 MiB that a
                     gRPC client takes by default.
                  schema:
                    type: integer
                    format: uint32
                - name: afterInstrument
                  in: query
                  description: 'For paging: only positions in instruments with a later name. Use the last name of the previous answer.'
                  schema:
                    type: string
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/AccountResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Status'
    /v1/accounts/{account}/adjustments:
        post:
            tags:
                - Operations
            description: |-
                AdjustCash corrects a balance, for example for a trade that is settled already. Statements count it apart from
                 deposits and withdrawals.
            operationId: Operations_AdjustCash
            parameters:
                - name: account
                  in: path
                  required: true
                  schema:
                    type: string
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/AdjustCashRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/AdjustCashResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Status'
    /v1/accounts/{account}/countdown:
        post:
            tags:
                - Countdowns
            description: |-
                CancelAfter starts, renews or stops a countdown. If it runs out, the exchange cancels all resting and stop orders of
                 the account in the instrument, whoever sent them, and forgets the countdown. After a restart or takeover, each
                 countdown begins again with its whole timeout. The call can be repeated, and counts against the rate limit like a
                 cancel.
            operationId: Countdowns_CancelAfter
            parameters:
                - name: account
                  in: path
                  required: true
                  schema:
                    type: string
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/CancelAfterRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/CancelAfterResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Status'
    /v1/accounts/{account}/deposits:
        post:
            tags:
                - Accounts
            operationId: Accounts_Deposit
            parameters:
                - name: account
                  in: path
                  required: true
                  schema:
                    type: string
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/CashRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/AccountResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Status'
    /v1/accounts/{account}/orders:
        get:
            tags:
                - OrderEntry
            description: LiveOrders lists an account's resting and stop orders, ascending by id.
            operationId: OrderEntry_LiveOrders
            parameters:
                - name: account
                  in: path
                  required: true
                  schema:
                    type: string
                - name: instrument
                  in: query
                  description: Empty for all instruments.
                  schema:
                    type: string
                - name: afterOrderId
                  in: query
                  description: 'For paging: only orders with a higher id. Use the last id of the previous answer.'
                  schema:
                    type: string
                - name: limit
                  in: query
                  description: Orders in the answer; 0 for 1000, at most 10000.
                  schema:
                    type: integer
                    format: uint32
                - name: current
                  in: query
                  description: As in AccountRequest.
                  schema:
                    type: boolean
                - name: durable
                  in: query
                  description: Like current, and the answer waits for up to a second until all that it reflects is durable.
                  schema:
                    type: boolean
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/LiveOrdersResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Status'
        delete:
            tags:
                - OrderEntry
            description: CancelAll cancels all of an account's resting and stop orders, in one instrument or in all.
            operationId: OrderEntry_CancelAll
            parameters:
                - name: account
                  in: path
                  required: true
                  schema:
                    type: string
                - name: instrument
                  in: query
                  description: Empty for all instruments.
                  schema:
                    type: string
                - name: reason
                  in: query
                  description: As in HaltRequest.
                  schema:
                    type: string
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/CancelAllResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Status'
    /v1/accounts/{account}/orders/{clientOrderId}:
        get:
            tags:
                - OrderEntry
            description: OrderStatus looks up an order by its client order id.
            operationId: OrderEntry_OrderStatus
            parameters:
                - name: account
                  in: path
                  required: true
                  schema:
                    type: string
                - name: clientOrderId
                  in: path
                  description: The id of the order, or of its last amend or cancel that had one.
                  required: true
                  schema:
                    type: string
                - name: clientOrderText
                  in: query
                  description: In place of client_order_id, as in SubmitRequest.
                  schema:
                    type: string
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/OrderStatusResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Status'
    /v1/accounts/{account}/withdrawals:
        post:
            tags:
                - Accounts
            operationId: Accounts_Withdraw
            parameters:
                - name: account
                  in: path
                  required: true
                  schema:
                    type: string
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/CashRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/AccountResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Status'
    /v1/busts:
        post:
            tags:
                - Operations
            description: |-
                Bust undoes a trade since the last settlement: both accounts get back their lots, profit and fees. No order comes
                 back. The call can be repeated.
            operationId: Operations_Bust
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/BustRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/BustResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Status'
    /v1/close-outs:
        get:
            tags:
                - Accounts
            description: |-
                CloseOuts lists the accounts that must be closed out: those whose available
                 funds are below zero now, at the last prices.
            operationId: Accounts_CloseOuts
            parameters:
                - name: afterAccount
                  in: query
                  description: 'For paging: the last account of the previous answer, or 0 to start. Accounts come in the order of their opening.'
                  schema:
                    type: string
                - name: limit
                  in: query
                  description: Accounts in the answer; 0 for 1000, at most 10000.
                  schema:
                    type: integer
                    format: uint32
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/CloseOutsResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Status'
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
                - name: limit
                  in: query
                  description: 'Levels of each side: at most 5,000; 0 for 50.'
                  schema:
                    type: integer
                    format: uint32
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
    /v1/executions:
        get:
            tags:
                - MarketData
            description: |-
                Executions is the drop copy. From its response headers on, it sends every trade, every order that is accepted,
                 amended or cancelled (including by a settlement), and every rejected order, cancel and amend. So wait for the headers
                 before you submit. A reader that lags learns how many events it missed: with the next event or, if there is none, at
                 once in a message without a kind.
            operationId: MarketData_Executions
            parameters:
                - name: instrument
                  in: query
                  description: Empty for all instruments.
                  schema:
                    type: string
                - name: account
                  in: query
                  description: 0 for all accounts.
                  schema:
                    type: string
                - name: numbersOnly
                  in: query
                  description: Leave out decimals. That is faster.
                  schema:
                    type: boolean
                - name: corrections
                  in: query
                  description: The client handles EXECUTION_KIND_BUSTED. Without this, a bust that concerns it ends the stream with FAILED_PRECONDITION.
                  schema:
                    type: boolean
                - name: lagMax
                  in: query
                  description: |-
                    How many events the reader wants to be able to lag, if that is more than the exchange's default of 4,096. The stream
                     then counts as several, up to 16. It gets less if half of the exchange's streams are taken.
                  schema:
                    type: integer
                    format: uint32
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Execution'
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
                  description: |-
                    A Transaction.position, a global sequence number, "oldest" for the oldest record that is not trimmed, or "now".
                     Empty for the beginning.
                  schema:
                    type: string
                - name: instruments
                  in: query
                  schema:
                    type: array
                    items:
                        type: string
                - name: accounts
                  in: query
                  schema:
                    type: array
                    items:
                        type: string
                - name: types
                  in: query
                  description: Values of Event.type.
                  schema:
                    type: array
                    items:
                        type: string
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
                  description: More accounts, by their textual ids.
                  schema:
                    type: array
                    items:
                        type: string
                - name: batches
                  in: query
                  description: The consumer reads Transaction.batch, which is several times faster.
                  schema:
                    type: boolean
                - name: clusters
                  in: query
                  description: 'Only for the common feed: the clusters to read. Empty for all, including those that are added later.'
                  schema:
                    type: array
                    items:
                        type: string
                - name: ownPositions
                  in: query
                  description: |-
                    The consumer of the common feed puts positions together itself, which saves bytes. A transaction then has only its
                     own cluster's position. Messages without events still have the whole one, as "name:position,name:position".
                  schema:
                    type: boolean
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/FeedTransaction'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Status'
    /v1/fills:
        get:
            tags:
                - Lookups
            description: Fills finds the trades of an account. A trade with itself is found once for each side.
            operationId: Lookups_Fills
            parameters:
                - name: account
                  in: query
                  description: In a URL it may also be a text, and so may tradeId and orderId below.
                  schema:
                    type: string
                - name: accountText
                  in: query
                  schema:
                    type: string
                - name: instrument
                  in: query
                  description: Empty for all instruments.
                  schema:
                    type: string
                - name: limit
                  in: query
                  description: At most 1,000; 0 for 50.
                  schema:
                    type: integer
                    format: uint32
                - name: before
                  in: query
                  description: Page.next of the previous page; empty for the first.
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
                  description: Only events from this time on, and before until; 0 for no bound. A URL also takes a date, or a time such as 2026-01-02T15:04:05Z.
                  schema:
                    type: string
                - name: until
                  in: query
                  schema:
                    type: string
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
    /v1/instruments:
        get:
            tags:
                - MarketData
            operationId: MarketData_Instruments
            parameters:
                - name: current
                  in: query
                  description: As in AccountRequest.
                  schema:
                    type: boolean
                - name: afterInstrument
                  in: query
                  description: |-
                    For paging: only instruments that were listed after this one. Use the last name of the previous answer. If that
                     instrument has been delisted since, the call fails with Aborted: begin again.
                  schema:
                    type: string
                - name: limit
                  in: query
                  description: Instruments in the answer; 0 for the maximum, 10000. The answer has fewer if it would exceed 3 MiB.
                  schema:
                    type: integer
                    format: uint32
                - name: prefix
                  in: query
                  description: Only names that begin with this text.
                  schema:
                    type: string
                - name: changedSince
                  in: query
                  description: |-
                    The version of an earlier answer, of its first page: leave out instruments that have not changed since. Another
                     exchange process does not know that version, and leaves out none.
                  schema:
                    type: string
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/InstrumentsResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Status'
    /v1/instruments/{instrument}/book:
        get:
            tags:
                - MarketData
            operationId: MarketData_Book
            parameters:
                - name: instrument
                  in: path
                  required: true
                  schema:
                    type: string
                - name: depth
                  in: query
                  description: Price levels a side; 0 for 10, at most 1000.
                  schema:
                    type: integer
                    format: uint32
                - name: numbersOnly
                  in: query
                  description: Leave out decimals. That is faster.
                  schema:
                    type: boolean
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/BookSnapshot'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Status'
    /v1/instruments/{instrument}/book/updates:
        get:
            tags:
                - MarketData
            description: |-
                Books sends a snapshot, then updates. A reader that lags gets a new
                 snapshot whose missed field says how many updates it replaces. When another
                 exchange takes over, this stream and Executions end with Unavailable: subscribe
                 again.
            operationId: MarketData_Books
            parameters:
                - name: instrument
                  in: path
                  required: true
                  schema:
                    type: string
                - name: depth
                  in: query
                  description: Price levels a side; 0 for 10, at most 1000.
                  schema:
                    type: integer
                    format: uint32
                - name: numbersOnly
                  in: query
                  description: Leave out decimals. That is faster.
                  schema:
                    type: boolean
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/BookUpdate'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Status'
    /v1/instruments/{instrument}/halt:
        post:
            tags:
                - Control
            operationId: Control_Halt
            parameters:
                - name: instrument
                  in: path
                  description: A name, or "*" for all instruments that have not expired.
                  required: true
                  schema:
                    type: string
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/HaltRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/HaltResponse'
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
                - name: orderText
                  in: query
                  schema:
                    type: string
                - name: instrument
                  in: query
                  schema:
                    type: string
                - name: limit
                  in: query
                  schema:
                    type: integer
                    format: uint32
                - name: before
                  in: query
                  schema:
                    type: string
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
                - name: until
                  in: query
                  schema:
                    type: string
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
                - name: orderId
                  in: query
                  schema:
                    type: string
                - name: instrument
                  in: query
                  schema:
                    type: string
                - name: limit
                  in: query
                  schema:
                    type: integer
                    format: uint32
                - name: before
                  in: query
                  schema:
                    type: string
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
                - name: until
                  in: query
                  schema:
                    type: string
                - name: clientOrderId
                  in: query
                  schema:
                    type: string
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
    /v1/orders:
        post:
            tags:
                - OrderEntry
            operationId: OrderEntry_Submit
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/SubmitRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/OrderResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Status'
    /v1/orders/{orderId}:
        delete:
            tags:
                - OrderEntry
            operationId: OrderEntry_Cancel
            parameters:
                - name: orderId
                  in: path
                  required: true
                  schema:
                    type: string
                - name: instrument
                  in: query
                  schema:
                    type: string
                - name: account
                  in: query
                  schema:
                    type: string
                - name: durable
                  in: query
                  description: As in SubmitRequest. If too many requests wait, the order is cancelled all the same, and the answer is not durable.
                  schema:
                    type: boolean
                - name: forced
                  in: query
                  description: As in SubmitRequest. Only an operator can cancel a forced close.
                  schema:
                    type: boolean
                - name: clientOrderId
                  in: query
                  description: A new id for the cancel; 0 for none. A resent cancel gets the first answer.
                  schema:
                    type: string
                - name: clientOrderText
                  in: query
                  description: As in SubmitRequest.
                  schema:
                    type: string
                - name: reason
                  in: query
                  description: As in HaltRequest. It is ignored from a trader, and in a Session.
                  schema:
                    type: string
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/OrderResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Status'
        patch:
            tags:
                - OrderEntry
            operationId: OrderEntry_Amend
            parameters:
                - name: orderId
                  in: path
                  required: true
                  schema:
                    type: string
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/AmendRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/OrderResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Status'
    /v1/participants:
        get:
            tags:
                - Participants
            description: Restrictions lists the participants and accounts that have restrictions, or all of them.
            operationId: Participants_Restrictions
            parameters:
                - name: participant
                  in: query
                  description: Empty for all participants, and all accounts.
                  schema:
                    type: string
                - name: all
                  in: query
                  description: Also list participants without restrictions and, if a participant is named, its accounts.
                  schema:
                    type: boolean
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/RestrictionsResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Status'
    /v1/participants/trading:
        post:
            tags:
                - Participants
            description: |-
                SetTrading stops a participant or one account, or lets it trade again. Live orders that are no longer allowed are
                 cancelled with CANCEL_REASON_STOPPED. A participant can lift its own restrictions, and an operator can lift any.
                 The answer comes when the change is durable, or after a second.
            operationId: Participants_SetTrading
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/SetTradingRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/SetTradingResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Status'
    /v1/participants/{participant}/limits:
        post:
            tags:
                - Participants
            description: SetLimits limits what a participant may send, from its next order on.
            operationId: Participants_SetLimits
            parameters:
                - name: participant
                  in: path
                  required: true
                  schema:
                    type: string
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/SetLimitsRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/SetLimitsResponse'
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
    /v1/role:
        get:
            tags:
                - Control
            description: Role reports whether this exchange is active, and how well it is prepared for a restart or failover.
            operationId: Control_Role
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/RoleResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Status'
    /v1/settlement-previews:
        post:
            tags:
                - Operations
            description: |-
                PreviewSettlement says what Settle would do now, or why it would refuse, and changes nothing. It proposes the prices
                 that the request leaves out. With day 0, it takes the last trading day that has closed, or without calendars today
                 in UTC.
            operationId: Operations_PreviewSettlement
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/SettleRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/SettlementPreview'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Status'
    /v1/settlements:
        post:
            tags:
                - Control
            operationId: Control_Settle
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/SettleRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/SettleResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Status'
    /v1/state:
        get:
            tags:
                - Control
            operationId: Control_State
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/StateResponse'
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
                - name: tradeText
                  in: query
                  schema:
                    type: string
                - name: instrument
                  in: query
                  schema:
                    type: string
                - name: limit
                  in: query
                  schema:
                    type: integer
                    format: uint32
                - name: before
                  in: query
                  schema:
                    type: string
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
                - name: until
                  in: query
                  schema:
                    type: string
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
                - name: accountText
                  in: query
                  schema:
                    type: string
                - name: limit
                  in: query
                  schema:
                    type: integer
                    format: uint32
                - name: before
                  in: query
                  schema:
                    type: string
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
                - name: until
                  in: query
                  schema:
                    type: string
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
components:
    schemas:
        AccountResponse:
            type: object
            properties:
                account:
                    type: string
                balance:
                    type: string
                frozen:
                    type: string
                margin:
                    type: string
                available:
                    type: string
                    description: |-
                        What may be committed or withdrawn: balance less frozen, margin and the floating
                         loss in each instrument. Floating profit does not count, nor does the loss of lots
                         that were paid in full.
                positions:
                    type: array
                    items:
                        $ref: '#/components/schemas/Position'
                seq:
                    type: string
                participant:
                    type: string
                balanceDecimal:
                    type: string
                frozenDecimal:
                    type: string
                marginDecimal:
                    type: string
                availableDecimal:
                    type: string
                trading:
                    enum:
                        - TRADING_UNSPECIFIED
                        - TRADING_ALLOWED
                        - TRADING_CLOSING_ONLY
                        - TRADING_STOPPED
                    type: string
                    description: Which orders the account may send.
                    format: enum
                assets:
                    type: array
                    items:
                        $ref: '#/components/schemas/AssetBalance'
                    description: The account's assets other than the currency.
                morePositions:
                    type: boolean
                    description: 'There are further positions: call Account after the last one. Deposits and withdrawals answer with up to 10000.'
                notDurable:
                    type: boolean
                    description: As in HaltResponse. Only the answer to OpenAccount can have it.
                epoch:
                    type: integer
                    description: As in OrderResponse. Only the answer to a deposit or withdrawal has it.
                    format: uint32
        AdjustCashRequest:
            type: object
            properties:
                account:
                    type: string
                money:
                    type: string
                    description: The decimal amount to add, such as "250.00" or "-250.00". A debit may take the available funds below zero.
                counterparty:
                    type: string
                    description: The account that gets the opposite amount; 0 if the venue pays or keeps it.
                asset:
                    type: string
                    description: As in CashRequest. A balance of an asset cannot go below what live orders have locked.
                reference:
                    type: string
                    description: As in CashRequest, and from the same space.
                tradeId:
                    type: string
                    description: The trade that this corrects, for the record; 0 for none. It is not checked.
                reason:
                    type: string
                    description: As in HaltRequest.
                sentAfterGlobalSeq:
                    type: string
                    description: As in SubmitRequest.
        AdjustCashResponse:
            type: object
            properties:
                account:
                    allOf:
                        - $ref: '#/components/schemas/AccountResponse'
                    description: The account as it is now.
                notDurable:
                    type: boolean
                    description: Never set, because the call succeeds only once the journal has its records.
        AmendRequest:
            type: object
            properties:
                instrument:
                    type: string
                account:
                    type: string
                orderId:
                    type: string
                price:
                    type: string
                    description: As in SubmitRequest; both unset keeps the price.
                priceTicks:
                    type: string
                volume:
                    type: string
                    description: |-
                        The new total volume, including filled lots; 0 keeps it. So a fill that the client has not seen yet does not
                         enlarge the order. If that many lots have already traded, the rest of the order is cancelled.
                durable:
                    type: boolean
                clientOrderId:
                    type: string
                    description: |-
                        A new id for the amend, which then replaces the order's, like ClOrdID in FIX; 0 for none. An amend of the same
                         order that repeats an id gets the first answer, whatever its other fields say.
                clientOrderText:
                    type: string
                    description: As in SubmitRequest.
                resend:
                    type: boolean
                    description: This is a retry. It is rejected with too-old if the exchange may have forgotten the first attempt.
                sentAfterGlobalSeq:
                    type: string
                    description: As in SubmitRequest.
            description: An amend cannot change a stop order's trigger price or an iceberg's display size.
        AssetBalance:
            type: object
            properties:
                asset:
                    type: string
                balance:
                    type: string
                locked:
                    type: string
                    description: 'Locked by live orders: the amount on sale, or the most that buy orders may pay.'
                free:
                    type: string
                    description: What can be sold, spent or withdrawn.
            description: Decimal amounts.
        Auction:
            type: object
            properties:
                price:
                    type: string
                    description: Unset if volume is 0.
                priceDecimal:
                    type: string
                volume:
                    type: string
                    description: With the lots that icebergs hide.
                surplus:
                    type: string
                    description: 'Lots that would be left unfilled at this price or better: positive for buyers, negative for sellers.'
            description: Auction is what an auction would trade if it ended now.
        BookSnapshot:
            type: object
            properties:
                instrument:
                    type: string
                seq:
                    type: string
                    description: The stream's last sequence number that the snapshot reflects.
                bids:
                    type: array
                    items:
                        $ref: '#/components/schemas/Level'
                asks:
                    type: array
                    items:
                        $ref: '#/components/schemas/Level'
                auction:
                    allOf:
                        - $ref: '#/components/schemas/Auction'
                    description: In the phases of an auction only. Bids can then be above asks.
        BookUpdate:
            type: object
            properties:
                book:
                    allOf:
                        - $ref: '#/components/schemas/BookSnapshot'
                    description: The levels after the change, best first, or the first snapshot.
                missed:
                    type: string
        BustRequest:
            type: object
            properties:
                instrument:
                    type: string
                tradeId:
                    type: string
                reason:
                    type: string
                    description: As in HaltRequest.
                dryRun:
                    type: boolean
                    description: Only find the trade, and check that it can be busted.
                lastPrice:
                    type: string
                    description: |-
                        The decimal price of the instrument's last trade that stands without this one. It is needed only if that trade is
                         trimmed. Otherwise it is checked.
        BustResponse:
            type: object
            properties:
                trade:
                    allOf:
                        - $ref: '#/components/schemas/Execution'
                    description: The trade as it was made.
                alreadyBusted:
                    type: boolean
                    description: An earlier call has busted it, and this one changed nothing.
                ordersCanceled:
                    type: string
                    description: Orders of the two accounts that were cancelled, because they would have closed the trade's lots.
                notDurable:
                    type: boolean
                    description: Never set, because the call succeeds only once the journal has its records.
        CancelAfterRequest:
            type: object
            properties:
                account:
                    type: string
                instrument:
                    type: string
                    description: Empty for all instruments.
                name:
                    type: string
                    description: Up to 64 bytes, so that the clients of an account do not renew or stop each other's countdowns. It may be empty.
                timeoutMillis:
                    type: integer
                    description: 0 stops the countdown. A renewal with the same timeout writes no record.
                    format: uint32
            description: Account, instrument and name together identify a countdown.
        CancelAfterResponse:
            type: object
            properties:
                wasRunning:
                    type: boolean
                    description: False if there was no such countdown, for example because it has run out.
                durable:
                    type: boolean
                    description: As in SetTradingResponse.
        CancelAllResponse:
            type: object
            properties:
                canceled:
                    type: string
                notDurable:
                    type: boolean
                    description: As in HaltResponse. A trader's call does not wait, and never sets it.
        CashRequest:
            type: object
            properties:
                account:
                    type: string
                amount:
                    type: string
                    description: Minor units of money. Set exactly one of money and amount, or neither to move lots.
                reference:
                    type: string
                    description: |-
                        An idempotency key; 0 for none. A request that repeats it is executed only once. The exchange remembers at least
                         the last 262,144 references across all accounts. With one that it may have forgotten, the call fails with Unknown
                         and the reason too-old.
                durable:
                    type: boolean
                    description: |-
                        Has no effect. The answer always waits until the journal has the record, so that it survives a failover. If that is
                         uncertain, the call fails with Unknown, and can be retried with the same reference.
                instrument:
                    type: string
                    description: |-
                        To move lots of a spot instrument without a base asset: its name, and the number of lots. Deposited lots add their
                         value at the last price to both balance and margin. So neither a deposit nor a withdrawal of lots changes the
                         available funds.
                volume:
                    type: string
                money:
                    type: string
                    description: Decimal amount such as "1000000.00".
                asset:
                    type: string
                    description: 'The asset that money or amount is in: a base or quote asset such as "BTC". Empty for the currency.'
                sentAfterGlobalSeq:
                    type: string
                    description: As in SubmitRequest.
                reason:
                    type: string
                    description: As in HaltRequest.
        CloseOut:
            type: object
            properties:
                account:
                    type: string
                available:
                    type: string
                    description: Below zero.
                availableDecimal:
                    type: string
        CloseOutsResponse:
            type: object
            properties:
                accounts:
                    type: array
                    items:
                        $ref: '#/components/schemas/CloseOut'
                more:
                    type: boolean
                    description: 'There are further accounts: ask again after the last one.'
        Costs:
            type: object
            properties:
                longMargin:
                    type: string
                    description: 'The margin of a position: a fraction of its value, such as "0.12", or with margin_per_lot an amount per lot.'
                shortMargin:
                    type: string
                marginPerLot:
                    type: boolean
                open:
                    allOf:
                        - $ref: '#/components/schemas/Fee'
                    description: Fees for opening, for closing, and for closing lots opened today.
                close:
                    $ref: '#/components/schemas/Fee'
                closeToday:
                    $ref: '#/components/schemas/Fee'
                maker:
                    allOf:
                        - $ref: '#/components/schemas/Fee'
                    description: Set instead of those if fees depend on whether the order is the maker or the taker.
                taker:
                    $ref: '#/components/schemas/Fee'
            description: Costs are an instrument's margins and fees.
        Execution:
            type: object
            properties:
                instrument:
                    type: string
                    description: Empty for a rejected request whose instrument is not a valid name.
                seq:
                    type: string
                    description: |-
                        The seq of the event's record in the instrument's stream; 0 for a rejection, and for a record dropped under the
                         policy drop.
                tradeId:
                    type: string
                price:
                    type: string
                volume:
                    type: string
                makerOrderId:
                    type: string
                takerOrderId:
                    type: string
                makerAccount:
                    type: string
                takerAccount:
                    type: string
                takerSide:
                    enum:
                        - SIDE_UNSPECIFIED
                        - SIDE_BUY
                        - SIDE_SELL
                    type: string
                    format: enum
                time:
                    type: string
                missed:
                    type: string
                    description: Events skipped since the previous message, because the reader lagged.
                kind:
                    enum:
                        - EXECUTION_KIND_UNSPECIFIED
                        - EXECUTION_KIND_TRADE
                        - EXECUTION_KIND_ACCEPTED
                        - EXECUTION_KIND_CANCELED
                        - EXECUTION_KIND_AMENDED
                        - EXECUTION_KIND_REFUSED
                        - EXECUTION_KIND_TRIGGERED
                        - EXECUTION_KIND_BUSTED
                    type: string
                    format: enum
                order:
                    $ref: '#/components/schemas/OrderEvent'
                makerFee:
                    type: string
                    description: Minor units charged for the trade.
                takerFee:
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
                makerClientOrderId:
                    type: string
                takerClientOrderId:
                    type: string
                priceDecimal:
                    type: string
                makerFeeDecimal:
                    type: string
                takerFeeDecimal:
                    type: string
            description: Execution is one event of the drop copy. A trade sets the fields from trade_id on. Other events set order.
        Fee:
            type: object
            properties:
                share:
                    type: string
                lot:
                    type: string
            description: Fee is a share of the turnover, such as "0.000023", and an amount for each lot.
        FeedAbsence:
            type: object
            properties:
                cluster:
                    type: string
                reason:
                    type: string
        FeedAbsent:
            type: object
            properties:
                clusters:
                    type: array
                    items:
                        $ref: '#/components/schemas/FeedAbsence'
            description: Absent has the clusters that cannot be read now. Their transactions follow when they return.
        FeedAccountOpened:
            type: object
            properties:
                account:
                    type: string
                participant:
                    type: string
                currency:
                    type: string
                accountText:
                    type: string
        FeedAccountUpdate:
            type: object
            properties:
                account:
                    type: string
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
                    description: All lots held, and how many of them were opened today.
                short:
                    type: string
                longToday:
                    type: string
                shortToday:
                    type: string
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
                    description: Of the transaction's first record. A consumer that begins after it gets no act.
            description: Act says who asked for a transaction, and why. Any text may be empty.
        FeedAdjustment:
            type: object
            properties:
                account:
                    type: string
                reference:
                    type: string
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
                    description: The account with the opposite change; 0 for the venue. A trader gets 0 for another participant's account.
                tradeId:
                    type: string
                    description: The trade that it corrects, 0 for none.
                reason:
                    type: string
                    description: As your own engine has stated it, such as "funding". The exchange's reason is in the transaction's act.
                accountText:
                    type: string
                referenceText:
                    type: string
            description: Adjustment corrects a balance. One between two accounts is a transaction with an event for each.
        FeedAmend:
            type: object
            properties:
                orderId:
                    type: string
                clientOrderId:
                    type: string
                clientOrderText:
                    type: string
                account:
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
                    description: Lots left after the change.
                oldPrice:
                    type: string
                oldVolume:
                    type: string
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
        FeedAssetBalance:
            type: object
            properties:
                asset:
                    type: string
                balance:
                    type: string
                locked:
                    type: string
        FeedBalance:
            type: object
            properties:
                account:
                    type: string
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
        FeedBatch:
            type: object
            properties:
                transactions:
                    type: array
                    items:
                        $ref: '#/components/schemas/FeedTransaction'
            description: Batch has the messages that were waiting to be sent. Take them in order, as if each had come alone.
        FeedCancel:
            type: object
            properties:
                orderId:
                    type: string
                clientOrderId:
                    type: string
                clientOrderText:
                    type: string
                account:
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
        FeedCountdown:
            type: object
            properties:
                account:
                    type: string
                scope:
                    type: string
                    description: The instrument whose orders it cancels; empty for all.
                key:
                    type: string
                    description: A hash of its name.
                timeoutMillis:
                    type: integer
                    description: 0 once it was stopped or has run out.
                    format: uint32
            description: Countdown means that a dead man's switch of an account has started, changed or ended. Renewals are no events.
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
                time:
                    type: string
                instrument:
                    type: string
                    description: Empty if the event concerns no instrument.
                seq:
                    type: string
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
                    description: Bytes that your own engine has added. Traders do not get them.
                    format: bytes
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
                    description: |-
                        For a bust by your own engine: the global_seq of its trade, or that it fits no standing trade and changes nothing. Neither is
                         set if only the lake can tell.
                undoesNothing:
                    type: boolean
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
        FeedListing:
            type: object
            properties:
                tick:
                    type: string
                    description: Empty if your own engine has stated none.
                tickValueMinorUnits:
                    type: string
                    description: What a lot gains when the price rises by a tick. It is no decimal, because no record may have named the currency yet.
                base:
                    type: string
                    description: As your own engine has stated them. A lot is an amount of base.
                quote:
                    type: string
                lot:
                    type: string
            description: Listing means that an instrument was listed, or that its terms have changed. Only your own engine can change a tick.
        FeedOrder:
            type: object
            properties:
                orderId:
                    type: string
                clientOrderId:
                    type: string
                clientOrderText:
                    type: string
                    description: The text that client_order_id stands for, if the request gave one.
                account:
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
                    description: For a market order, the worst price it may trade at.
                volume:
                    type: string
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
                    description: Of the event that entered the order.
                globalSeq:
                    type: string
                queueSeq:
                    type: string
                    description: Of the event that put an open order at the back of its queue. At one price, the lowest trades first.
                remainingVolume:
                    type: string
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
                    format: bytes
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
        FeedOther:
            type: object
            properties:
                kind:
                    type: string
                account:
                    type: string
                orderId:
                    type: string
                accountText:
                    type: string
                orderText:
                    type: string
            description: |-
                Other is an event of your own engine that has no type here. Its content is in the event's fields. A trader gets it if it has
                 one of its accounts, or neither an account nor an order.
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
        FeedPresentPart:
            type: object
            properties:
                sequence:
                    type: string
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
                    description: If not 0, so many rejections were only counted, and the fields after account are unset.
                account:
                    type: string
                orderId:
                    type: string
                clientOrderId:
                    type: string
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
        FeedRestriction:
            type: object
            properties:
                participant:
                    type: string
                account:
                    type: string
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
                orderValue:
                    type: string
                margin:
                    type: string
            description: Restriction replaces the restrictions of a participant or of an account. A limit of zero is none.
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
        FeedTrade:
            type: object
            properties:
                tradeId:
                    type: string
                price:
                    type: string
                volume:
                    type: string
                takerSide:
                    enum:
                        - SIDE_UNSPECIFIED
                        - SIDE_BUY
                        - SIDE_SELL
                    type: string
                    format: enum
                makerOrderId:
                    type: string
                makerAccount:
                    type: string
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
                takerAccount:
                    type: string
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
                    description: 0 if the phase has no end.
                lastTradingDay:
                    type: integer
                    description: yyyymmdd, 0 for none.
                    format: uint32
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
                    description: The next message continues this transaction. A gRPC message has at most 4,096 events, and is below 4 MiB.
                act:
                    allOf:
                        - $ref: '#/components/schemas/FeedAct'
                    description: Set with the position, if the request has an author or a reason. Traders do not get it.
                sequence:
                    type: string
                    description: |-
                        Set with the position: your own engine's number of this transaction. It is 0 for the exchange, for listings, and
                         without events. It is also 0 before the first sequence mark, if the mark before your position was trimmed.
                batch:
                    allOf:
                        - $ref: '#/components/schemas/FeedBatch'
                    description: Only if the request asks for batches. The message then has no other field.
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
        FeedTransfer:
            type: object
            properties:
                account:
                    type: string
                reference:
                    type: string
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
                    description: Set if lots of the event's instrument were moved. amount is then the change of the balance.
                accountText:
                    type: string
                referenceText:
                    type: string
        FeedTrimmed:
            type: object
            properties:
                globalSeq:
                    type: string
                    description: No event after this global sequence number is missing, and none after this time.
                time:
                    type: string
                lake:
                    type: string
                cluster:
                    type: string
                    description: Only in the common feed.
            description: Trimmed says from when on the answer of a server of v0.8 is whole.
        GoogleProtobufAny:
            type: object
            properties:
                '@type':
                    type: string
                    description: The type of the serialized message.
            additionalProperties: true
            description: Contains an arbitrary serialized message along with a @type that describes the type of the serialized message.
        HaltRequest:
            type: object
            properties:
                instrument:
                    type: string
                    description: A name, or "*" for all instruments that have not expired.
                halt:
                    type: boolean
                    description: False resumes trading.
                reason:
                    type: string
                    description: Why, in up to 256 bytes without control characters; optional. It is recorded with the name of the caller.
        HaltResponse:
            type: object
            properties:
                notDurable:
                    type: boolean
                    description: |-
                        The answer waits for the journal. This is set if the wait was in vain: the change is in force, but would be lost
                         with the exchange's machine.
        Instrument:
            type: object
            properties:
                name:
                    type: string
                tick:
                    type: string
                    description: One tick as a decimal price, such as "0.2".
                tickValue:
                    type: string
                    description: What a lot gains when the price rises by a tick.
                upperLimit:
                    type: string
                lowerLimit:
                    type: string
                maxOrderVolume:
                    type: string
                halted:
                    type: boolean
                    description: Also set if the instrument has expired.
                lastSeq:
                    type: string
                lastTradingDay:
                    type: integer
                    description: yyyymmdd, 0 for none.
                    format: uint32
                expired:
                    type: boolean
                    description: It has had its final settlement. The next settlement delists it.
                lastPrice:
                    type: string
                    description: |-
                        Decimal prices. last_price is that of the last trade or settlement, and settlement_price that of the last
                         settlement; each is empty if there was none. The limits are today's.
                settlementPrice:
                    type: string
                upperLimitPrice:
                    type: string
                lowerLimitPrice:
                    type: string
                volume:
                    type: string
                    description: Lots traded since the last settlement, and their value in the currency.
                turnover:
                    type: string
                openInterest:
                    type: string
                    description: Lots that are held, counted on one side.
                tickValueDecimal:
                    type: string
                phase:
                    enum:
                        - PHASE_UNSPECIFIED
                        - PHASE_CONTINUOUS
                        - PHASE_AUCTION
                        - PHASE_MATCH
                        - PHASE_CLOSED
                    type: string
                    format: enum
                nextPhase:
                    enum:
                        - PHASE_UNSPECIFIED
                        - PHASE_CONTINUOUS
                        - PHASE_AUCTION
                        - PHASE_MATCH
                        - PHASE_CLOSED
                    type: string
                    description: What begins at phase_ends; both unset if the phase has no end.
                    format: enum
                phaseEnds:
                    type: string
                base:
                    type: string
                    description: |-
                        For an instrument that exchanges assets: the asset that is bought and sold, the asset of prices, turnover and fees,
                         and the amount of base in a lot, such as "0.000001". Otherwise empty.
                quote:
                    type: string
                lot:
                    type: string
                costs:
                    $ref: '#/components/schemas/Costs'
        InstrumentsResponse:
            type: object
            properties:
                instruments:
                    type: array
                    items:
                        $ref: '#/components/schemas/Instrument'
                currency:
                    type: string
                    description: The currency of all accounts, such as "CNY".
                more:
                    type: boolean
                    description: 'There are further instruments: ask again after the last one.'
                listed:
                    type: integer
                    description: How many instruments are listed, whatever the request selects. A client that knows more has some delisted ones.
                    format: uint32
                version:
                    type: string
                    description: For changed_since.
        Level:
            type: object
            properties:
                price:
                    type: string
                volume:
                    type: string
                    description: Without the lots that icebergs hide.
                orders:
                    type: integer
                    format: int32
                priceDecimal:
                    type: string
        LiveOrder:
            type: object
            properties:
                instrument:
                    type: string
                seq:
                    type: string
                    description: The last record of the instrument's stream that the order reflects.
                orderId:
                    type: string
                clientOrderId:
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
                price:
                    type: string
                volume:
                    type: string
                    description: Total lots, and lots still open.
                remaining:
                    type: string
                priceDecimal:
                    type: string
                trigger:
                    enum:
                        - TRIGGER_UNSPECIFIED
                        - TRIGGER_RISE
                        - TRIGGER_FALL
                    type: string
                    description: Set for a stop order.
                    format: enum
                triggerPrice:
                    type: string
                triggerPriceDecimal:
                    type: string
                validUntil:
                    type: integer
                    format: uint32
                display:
                    type: string
                    description: An iceberg's display size, 0 for other orders.
                clientOrderText:
                    type: string
                    description: The text that client_order_id stands for, if it is longer than a few letters.
                forced:
                    type: boolean
                    description: An operator has placed it, and the account's traders cannot change it.
        LiveOrdersResponse:
            type: object
            properties:
                orders:
                    type: array
                    items:
                        $ref: '#/components/schemas/LiveOrder'
                more:
                    type: boolean
                    description: 'There are further orders: ask again after the last one.'
                notDurable:
                    type: boolean
                    description: The request said durable, and the wait was in vain. A takeover may still undo what the answer shows.
                epoch:
                    type: integer
                    description: Set if the request said durable and the wait has succeeded. All earlier answers with this OrderResponse.epoch are durable.
                    format: uint32
        OpenAccountRequest:
            type: object
            properties:
                account:
                    type: string
                participant:
                    type: string
                    description: |-
                        The account's permanent owner: 1 to 16 letters, digits, dots and hyphens. Only traders whose certificate names this
                         participant may use and see the account. If it is empty, only traders whose certificate names none may.
                reason:
                    type: string
                    description: As in HaltRequest.
        OrderEvent:
            type: object
            properties:
                orderId:
                    type: string
                    description: 0 when a new order was refused.
                clientOrderId:
                    type: string
                    description: For a cancel or amend, the request's id if it had one. 0 if a request for an order that is not live was rejected.
                account:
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
                kind:
                    enum:
                        - KIND_UNSPECIFIED
                        - KIND_LIMIT
                        - KIND_MARKET
                        - KIND_POST_ONLY
                    type: string
                    description: Set for an accepted order.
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
                price:
                    type: string
                    description: The price after the event; for a market order, the worst price it may trade at.
                volume:
                    type: string
                    description: Lots that were entered, are open after an amend, or were cancelled.
                oldPrice:
                    type: string
                    description: The values before an amend, and whether the order kept its time priority.
                oldVolume:
                    type: string
                keptPriority:
                    type: boolean
                cancelReason:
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
                rejectReason:
                    type: string
                    description: The name of a documented reason, and a sentence.
                message:
                    type: string
                priceDecimal:
                    type: string
                oldPriceDecimal:
                    type: string
                trigger:
                    enum:
                        - TRIGGER_UNSPECIFIED
                        - TRIGGER_RISE
                        - TRIGGER_FALL
                    type: string
                    description: Set when a stop order is accepted, and when it triggers.
                    format: enum
                triggerPrice:
                    type: string
                triggerPriceDecimal:
                    type: string
                validUntil:
                    type: integer
                    format: uint32
                display:
                    type: string
                clientOrderText:
                    type: string
                    description: The text that client_order_id stands for, if the id is new and the text is longer than a few letters.
                forced:
                    type: boolean
                    description: As in LiveOrder. Set when the order is accepted, and when it triggers.
            description: OrderEvent describes a change of one order. A rejection has only ids, account, reason and message.
        OrderResponse:
            type: object
            properties:
                orderId:
                    type: string
                clientOrderId:
                    type: string
                state:
                    enum:
                        - ORDER_STATE_UNSPECIFIED
                        - ORDER_STATE_REJECTED
                        - ORDER_STATE_RESTING
                        - ORDER_STATE_PARTLY_FILLED
                        - ORDER_STATE_FILLED
                        - ORDER_STATE_CANCELED
                        - ORDER_STATE_WAITING
                    type: string
                    format: enum
                filled:
                    type: string
                remaining:
                    type: string
                rejectReason:
                    type: string
                    description: The name of a documented reason; empty unless rejected.
                message:
                    type: string
                seq:
                    type: string
                    description: The order's last record in its instrument's stream; 0 when rejected.
                globalSeq:
                    type: string
                durable:
                    type: boolean
                    description: |-
                        True if the request is durable: a rebuilt exchange would include it. If a durable request is answered without this
                         flag, message says why. The order still stands, unless message says that another exchange has taken over.
                averagePrice:
                    type: string
                    description: |-
                        For this request's fills: the average price as a decimal with up to four more decimals than the tick, empty if
                         nothing traded; and the fees in minor units, of the quote asset if the instrument has one.
                fees:
                    type: string
                feesDecimal:
                    type: string
                epoch:
                    type: integer
                    description: |-
                        A random number that changes whenever an exchange starts or takes over; 0 if it is unknown.
                         A durable answer also proves the answers with the same epoch and a lower global_seq. It proves none of another
                         epoch: a takeover may have undone those, so look them up with OrderStatus. A repeated answer has the present epoch.
                    format: uint32
        OrderStatusResponse:
            type: object
            properties:
                answer:
                    allOf:
                        - $ref: '#/components/schemas/OrderResponse'
                    description: |-
                        The answer that the request with this id got. It does not say whether the order is durable; to make sure, submit it
                         again with resend and durable.
                live:
                    allOf:
                        - $ref: '#/components/schemas/LiveOrder'
                    description: The order's current state; unset if it is no longer live.
                instrument:
                    type: string
                    description: The order's instrument.
        Position:
            type: object
            properties:
                instrument:
                    type: string
                longToday:
                    type: string
                longHistory:
                    type: string
                shortToday:
                    type: string
                shortHistory:
                    type: string
                margin:
                    type: string
                realised:
                    type: string
                floating:
                    type: string
                fees:
                    type: string
                longFree:
                    type: string
                    description: Lots that no live order will close. For a spot instrument, the lots that can be sold or withdrawn.
                shortFree:
                    type: string
                marginDecimal:
                    type: string
                realisedDecimal:
                    type: string
                floatingDecimal:
                    type: string
                feesDecimal:
                    type: string
                longPrice:
                    type: string
                    description: |-
                        Average decimal prices of the lots held, empty for none. Lots carried over count at the last settlement price,
                         today's at their trade price. Rounded to four more decimals than the tick.
                shortPrice:
                    type: string
        ProposedPrice:
            type: object
            properties:
                instrument:
                    type: string
                price:
                    type: string
                    description: Decimal prices. previous is empty before the instrument's first settlement.
                previous:
                    type: string
                source:
                    enum:
                        - PRICE_SOURCE_UNSPECIFIED
                        - PRICE_SOURCE_GIVEN
                        - PRICE_SOURCE_AVERAGE
                        - PRICE_SOURCE_PREVIOUS
                    type: string
                    format: enum
                lots:
                    type: string
                    description: The lots behind an average.
                final:
                    type: boolean
                    description: The instrument expires at this price.
        Restriction:
            type: object
            properties:
                participant:
                    type: string
                account:
                    type: string
                own:
                    enum:
                        - TRADING_UNSPECIFIED
                        - TRADING_ALLOWED
                        - TRADING_CLOSING_ONLY
                        - TRADING_STOPPED
                    type: string
                    description: By the participant, and by an operator.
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
                    description: As in SetLimitsRequest; 0 and empty for none.
                    format: uint32
                orderLots:
                    type: string
                orderValue:
                    type: string
                margin:
                    type: string
                accounts:
                    type: integer
                    description: How many accounts a participant has, if the request was for all.
                    format: uint32
            description: |-
                Restriction holds the restrictions of a participant or of an account. For each order, the stricter of its account's
                 and its participant's applies.
        RestrictionsResponse:
            type: object
            properties:
                restrictions:
                    type: array
                    items:
                        $ref: '#/components/schemas/Restriction'
                    description: Participants by name, then accounts by id.
                more:
                    type: boolean
                    description: There are more than 10000.
        RoleResponse:
            type: object
            properties:
                active:
                    type: boolean
                    description: True for the active exchange, false for the standby.
                globalSeq:
                    type: string
                    description: Last record that its state reflects.
                lagRecords:
                    type: string
                    description: Records that a standby has not applied yet, or that the active exchange has not delivered yet.
                unsavedRecords:
                    type: string
                    description: Records and seconds since the newest checkpoint; 0 seconds if there is none.
                checkpointSeconds:
                    type: number
                    format: double
                covered:
                    type: boolean
                    description: The other exchange is the standby, and is not far behind.
                takeoverSeconds:
                    type: number
                    description: How long requests were not accepted when this exchange took over; 0 if it never has.
                    format: double
                lostRecords:
                    type: string
                    description: Records that only this exchange had when the other one took over from it.
                missingRecords:
                    type: string
                    description: |-
                        If not 0, this standby does not take over, because at least so many records are only in the outbox of the other
                         exchange, which is silent. See Takeover.AcceptLoss.
                stale:
                    type: boolean
                    description: This standby or read replica has not been up to date for 5 s.
                refusal:
                    type: string
                    description: Why no exchange of this site takes requests, such as that it is a replica; empty if the site is no reason.
                stalledSeconds:
                    type: number
                    description: How long the active exchange has had records of which none has become durable; 0 while they do.
                    format: double
        SetLimitsRequest:
            type: object
            properties:
                participant:
                    type: string
                requests:
                    type: integer
                    description: |-
                        Orders and amends per second, across all accounts. The same number of cancels and ten times as many queries are
                         allowed. Requests beyond that are rejected with too-many-requests. The burst size is one second's allowance.
                    format: uint32
                orderLots:
                    type: string
                    description: Lots of one order.
                orderValue:
                    type: string
                    description: Value of one order, price times volume, as a decimal amount of the currency such as "1000000.00".
                margin:
                    type: string
                    description: Total margin of all accounts, for positions and opening orders, as a decimal amount.
                reason:
                    type: string
                    description: As in HaltRequest.
            description: Omitted fields stay as they are, and 0 removes a limit.
        SetLimitsResponse:
            type: object
            properties:
                restriction:
                    $ref: '#/components/schemas/Restriction'
                durable:
                    type: boolean
                    description: As in SetTradingResponse.
        SetTradingRequest:
            type: object
            properties:
                participant:
                    type: string
                    description: Exactly one of these is set.
                account:
                    type: string
                trading:
                    enum:
                        - TRADING_UNSPECIFIED
                        - TRADING_ALLOWED
                        - TRADING_CLOSING_ONLY
                        - TRADING_STOPPED
                    type: string
                    format: enum
                reason:
                    type: string
                    description: As in HaltRequest.
        SetTradingResponse:
            type: object
            properties:
                restriction:
                    $ref: '#/components/schemas/Restriction'
                canceled:
                    type: string
                    description: Orders that were cancelled.
                durable:
                    type: boolean
                    description: 'False if storage is slow: the change is in force, but would be lost with the exchange''s machine. Send it again.'
        SettleRequest:
            type: object
            properties:
                day:
                    type: integer
                    description: yyyymmdd
                    format: uint32
                prices:
                    type: object
                    additionalProperties:
                        type: string
                    description: |-
                        Decimal settlement prices by instrument. Name every listed instrument that has not expired. On an instrument's last
                         trading day its price is final: it closes all positions, and may have four more decimals than the tick.
                unusual:
                    type: boolean
                    description: |-
                        Skip the checks for typing errors: a day that jumps ahead of the clock, is long after the last settlement or is not
                         a trading day, and a final price far beyond the daily limits. They exist because a settlement cannot be undone.
                reason:
                    type: string
                    description: As in HaltRequest.
        SettleResponse:
            type: object
            properties:
                closeOut:
                    type: array
                    items:
                        type: string
                    description: |-
                        Accounts whose available funds are below zero and must be closed out. A
                         client that lost this answer finds them with CloseOuts.
                ordersCanceled:
                    type: string
                updatesLate:
                    type: string
                    description: |-
                        AccountUpdates for which the outbox had no room. They are written once it has; until then SQL shows these accounts
                         as they were before the settlement.
                expired:
                    type: array
                    items:
                        type: string
                    description: Instruments that had their final settlement.
                moreCloseOuts:
                    type: boolean
                    description: 'close_out has only the first 100000 accounts: call CloseOuts after the last one.'
                notDurable:
                    type: boolean
                    description: Never set, because the call succeeds only once the journal has its records.
        SettlementPreview:
            type: object
            properties:
                day:
                    type: integer
                    description: yyyymmdd
                    format: uint32
                prices:
                    type: array
                    items:
                        $ref: '#/components/schemas/ProposedPrice'
                    description: For each instrument that has not expired, in the order of listing.
                ordersCanceled:
                    type: string
                gains:
                    type: string
                    description: Decimal sums over the accounts whose balance would rise, and over those whose balance would fall. Neither is negative.
                losses:
                    type: string
                closeOuts:
                    type: array
                    items:
                        $ref: '#/components/schemas/CloseOut'
                    description: The first 1000 accounts that would have to be closed out, and the number of all.
                closeOutCount:
                    type: string
        StateResponse:
            type: object
            properties:
                hash:
                    type: string
                    description: |-
                        Hash of books, accounts, positions and numbering; equal states have equal
                         hashes.
                globalSeq:
                    type: string
                published:
                    type: string
                durable:
                    type: string
                orders:
                    type: string
                trades:
                    type: string
        Status:
            type: object
            properties:
                code:
                    type: integer
                    description: The status code, which should be an enum value of [google.rpc.Code][google.rpc.Code].
                    format: int32
                message:
                    type: string
                    description: A developer-facing error message, which should be in English. Any user-facing error message should be localized and sent in the [google.rpc.Status.details][google.rpc.Status.details] field, or localized by the client.
                details:
                    type: array
                    items:
                        $ref: '#/components/schemas/GoogleProtobufAny'
                    description: A list of messages that carry the error details.  There is a common set of message types for APIs to use.
            description: 'The `Status` type defines a logical error model that is suitable for different programming environments, including REST APIs and RPC APIs. It is used by [gRPC](https://github.com/grpc). Each `Status` message contains three pieces of data: error code, error message, and error details. You can find out more about this error model and how to work with it in the [API Design Guide](https://cloud.google.com/apis/design/errors).'
        SubmitRequest:
            type: object
            properties:
                instrument:
                    type: string
                account:
                    type: string
                clientOrderId:
                    type: string
                    description: |-
                        The client's id for the order, repeated in every answer; 0 for none. An account's orders, amends and cancels share
                         one id space. The exchange remembers at least the last 262,144 ids across all accounts, and a busy participant
                         pushes out only its own.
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
                price:
                    type: string
                    description: |-
                        Decimal price such as "3921.4"; empty for a market order. A limit order sets exactly one of price and price_ticks.
                         A price of zero must be given as a decimal.
                priceTicks:
                    type: string
                volume:
                    type: string
                durable:
                    type: boolean
                    description: |-
                        Delay the answer until the order's records, and all earlier ones, are on disk on a quorum of their shards. A
                         rebuilt exchange then includes the order. The order trades at once either way.
                resend:
                    type: boolean
                    description: |-
                        This is a retry, because the first answer may have been lost. If the exchange has accepted the order, it repeats
                         that answer. Without resend, an order that reuses an id is rejected. If the exchange may have forgotten the order,
                         the reason is too-old: this attempt had no effect, and the outcome of the first is unknown.
                cancelOwn:
                    type: boolean
                    description: |-
                        Cancel the account's own orders that are in the way, instead of rejecting this one. These are the orders on the
                         other side whose prices this one reaches, and, newest first, those that would close the same lots. A closing stop
                         order is also reduced to the lots that are left when it triggers.
                forced:
                    type: boolean
                    description: 'Without certificates, this makes the order an operator''s: a forced close. With them, the caller''s role decides.'
                triggerPrice:
                    type: string
                    description: |-
                        A trigger price makes this a stop order. It waits until the last price reaches the trigger price, and then enters
                         like a new order of its kind and time in force. Margin, fees and lots to close are checked only then; if the order
                         fails a check, it is cancelled with the reason. It waits until the settlement, or longer with GTC and GTD. If the
                         last price has already reached the trigger price, it is rejected with would-trigger. Set at most one of the two
                         prices; zero must be given as a decimal.
                triggerPriceTicks:
                    type: string
                trigger:
                    enum:
                        - TRIGGER_UNSPECIFIED
                        - TRIGGER_RISE
                        - TRIGGER_FALL
                    type: string
                    format: enum
                validUntil:
                    type: integer
                    description: The last trading day of an order with TIME_IN_FORCE_GTD, yyyymmdd.
                    format: uint32
                display:
                    type: string
                    description: |-
                        For an iceberg order: the lots shown at a time, up to volume. When they have traded, the next part joins the end of
                         the queue at its price. 0 shows all. The order must be able to rest.
                clientOrderText:
                    type: string
                    description: |-
                        A text of up to 56 bytes, in place of client_order_id. The exchange answers with a client_order_id that stands for
                         the text, and records the text with the order.
                sentAfterGlobalSeq:
                    type: string
                    description: |-
                        The global_seq of any durable answer or stored record that the client had before its first attempt; 0 for none.
                         Never raise it for a retry. It spares clients that do not count their ids up most rejections with too-old.
                reason:
                    type: string
                    description: As in HaltRequest. It is ignored from a trader, and in a Session.
tags:
    - name: Accounts
      description: Accounts opens accounts, moves money and reports holdings.
    - name: Control
      description: Control runs the trading day.
    - name: Countdowns
      description: Countdowns holds dead man's switches, which cancel the orders of a client that has gone silent.
    - name: Feed
    - name: Lookups
      description: |-
        Lookups serves a venue's own pages. Its lists have the newest first. Every server of the feed serves it, and a trader finds what the
         feed would give it. An answer has all that was durable when the call began, from the shards, the lake, imports and ended clusters.
         If a part cannot be searched, the call fails: call again after UNAVAILABLE and RESOURCE_EXHAUSTED.

         Give an id as a number or as a text. If your own engine has given both, either finds it, or the text is refused.
    - name: MarketData
      description: MarketData publishes order books and the drop copy.
    - name: Operations
      description: Operations corrects mistakes by new records, and prepares settlements.
    - name: OrderEntry
      description: |-
        OrderEntry accepts orders. Single calls may come on any connection. Within a Session, answers come in the order of
         the requests, except that a durable request is answered when it has become durable.
    - name: Participants
      description: Participants restricts the orders that participants and their accounts may send.
