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
                    Have the exchange answer that takes requests: what it has answered before is in the account. Else a standby may
                     answer from its own state, which is some milliseconds older.
                  schema:
                    type: boolean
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
            description: LiveOrders lists an account's orders that rest in books or wait for a price, ascending by id.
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
                  description: Only orders with a higher id; the last one of the answer before.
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
            description: CancelAll cancels all orders of an account that rest or wait, in one instrument or in all.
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
            description: OrderStatus tells what became of an order by its sender's own id.
            operationId: OrderEntry_OrderStatus
            parameters:
                - name: account
                  in: path
                  required: true
                  schema:
                    type: string
                - name: clientOrderId
                  in: path
                  description: Of the order, or of its last amend or cancel that had one.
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
                  description: |-
                    0 from the first account on, in the order of their opening, else from behind
                     this one: the last one of the answer before.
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
    /v1/executions:
        get:
            tags:
                - MarketData
            description: |-
                Executions is the drop copy: from the time of the call on, every order that
                 is accepted, amended or cancelled, also by a settlement, every trade, and
                 every order, cancel and amend that is refused. A reader that lags is told how
                 many events it missed: with the next event, or at once in a message without
                 kind when there is none.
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
                  schema:
                    type: boolean
                - name: clientOrderId
                  in: query
                  description: The cancel's own id; 0 for none. The same cancel sent again gets the first answer.
                  schema:
                    type: string
                - name: clientOrderText
                  in: query
                  description: As in SubmitRequest.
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
            description: Restrictions lists the participants and accounts for which something is set, or all.
            operationId: Participants_Restrictions
            parameters:
                - name: participant
                  in: query
                  description: Empty for all participants, and all accounts.
                  schema:
                    type: string
                - name: all
                  in: query
                  description: Also list participants for which nothing is set, and if one is named, its accounts.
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
                SetTrading stops a participant or one account, or lets it trade again. Live orders that may not be sent any
                 more are cancelled, with CANCEL_REASON_STOPPED. A participant can undo what it has set itself, an operator
                 everything. It answers when an exchange that takes over knows of it, or after a second.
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
    /v1/role:
        get:
            tags:
                - Control
            description: Role tells what this exchange does, and what it could go on after.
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
                    description: Which orders are taken from the account.
                    format: enum
                assets:
                    type: array
                    items:
                        $ref: '#/components/schemas/AssetBalance'
                    description: What it owns besides money in the currency.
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
                        Lots that the order shall trade in all, with those that it has; 0 keeps them. So a
                         fill that the sender has not seen does not enlarge the order. If as many have
                         traded, what is left of the order is cancelled.
                durable:
                    type: boolean
                clientOrderId:
                    type: string
                    description: |-
                        The amend's own id, and from then on the order's, like ClOrdID in FIX; 0 for none.
                         An amend of the order whose id was used gets the answer that it got then, whatever
                         else it says.
                clientOrderText:
                    type: string
                    description: As in SubmitRequest.
            description: An order that waits keeps its trigger price, and an iceberg its display.
        AssetBalance:
            type: object
            properties:
                asset:
                    type: string
                balance:
                    type: string
                locked:
                    type: string
                    description: 'For live orders: of sellers what they sell, of buyers what they may pay.'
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
                    description: 'Lots that would be left over at this price or a better one: above zero of buyers, below zero of sellers.'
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
        CancelAllResponse:
            type: object
            properties:
                canceled:
                    type: string
        CashRequest:
            type: object
            properties:
                account:
                    type: string
                amount:
                    type: string
                    description: Minor units of money. Exactly one of money and amount is set, neither to move lots.
                reference:
                    type: string
                    description: |-
                        The sender's own id; 0 for none. The same request sent again counts once. The
                         exchange remembers at least the last 262,144 of them, of all accounts.
                durable:
                    type: boolean
                    description: |-
                        Answer only when the record is on disk on a quorum of its shard: then no exchange
                         that takes over lacks it. If that can not be said, the call fails with Unknown, and
                         can be sent again with its reference.
                instrument:
                    type: string
                    description: |-
                        To move lots of a spot instrument without a base asset: its name, and how many. Lots that come in are worth
                         the last price in the account's balance, and as much margin; so they change what is
                         available no more than lots that go out.
                volume:
                    type: string
                money:
                    type: string
                    description: Decimal amount such as "1000000.00".
                asset:
                    type: string
                    description: 'What money or amount is of: an asset that an instrument names as base or quote, such as "BTC". Empty for the currency.'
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
                    description: 'The margin of a position: a share of what it is worth, such as "0.12", or, with margin_per_lot, an amount for each lot.'
                shortMargin:
                    type: string
                marginPerLot:
                    type: boolean
                open:
                    allOf:
                        - $ref: '#/components/schemas/Fee'
                    description: Fees of an order that opens, closes, and closes what was opened today.
                close:
                    $ref: '#/components/schemas/Fee'
                closeToday:
                    $ref: '#/components/schemas/Fee'
                maker:
                    allOf:
                        - $ref: '#/components/schemas/Fee'
                    description: 'In place of these: what the order pays that rested, and the one that came in.'
                taker:
                    $ref: '#/components/schemas/Fee'
            description: Costs are what it costs to trade an instrument.
        Execution:
            type: object
            properties:
                instrument:
                    type: string
                    description: 'Of a refusal: empty when what was asked for is no instrument''s name.'
                seq:
                    type: string
                    description: |-
                        The event's record in the instrument's stream; 0 for a refusal, and for what
                         the outbox had no room for under the policy drop.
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
                    description: |-
                        Events that were passed over since the message before, because the reader
                         lagged.
                kind:
                    enum:
                        - EXECUTION_KIND_UNSPECIFIED
                        - EXECUTION_KIND_TRADE
                        - EXECUTION_KIND_ACCEPTED
                        - EXECUTION_KIND_CANCELED
                        - EXECUTION_KIND_AMENDED
                        - EXECUTION_KIND_REFUSED
                        - EXECUTION_KIND_TRIGGERED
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
            description: |-
                Execution is one event of the drop copy: a trade, with the fields from
                 trade_id on, or something that became of one order, with order set.
        Fee:
            type: object
            properties:
                share:
                    type: string
                lot:
                    type: string
            description: Fee is a share of the turnover, such as "0.000023", and an amount for each lot.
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
                halt:
                    type: boolean
                    description: False resumes trading.
        HaltResponse:
            type: object
            properties: {}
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
                    description: Also when it has expired.
                lastSeq:
                    type: string
                lastTradingDay:
                    type: integer
                    description: yyyymmdd, 0 for none.
                    format: uint32
                expired:
                    type: boolean
                    description: It was settled for the last time. The next settlement takes it off the list.
                lastPrice:
                    type: string
                    description: |-
                        Decimal prices: of the last trade, or of the settlement after it, empty before both; of the last
                         settlement, empty before the first; and today's limits.
                settlementPrice:
                    type: string
                upperLimitPrice:
                    type: string
                lowerLimitPrice:
                    type: string
                volume:
                    type: string
                    description: 'Since the last settlement: lots that were traded, and their worth in the currency.'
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
                        Of an instrument that exchanges assets: which one is bought and sold, in which one prices, turnover and fees are, and how
                         much of base a lot is, such as "0.000001". Else empty.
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
                    description: In which all money is counted, such as "CNY".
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
                    description: Lots in all, and how many of them have not traded.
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
                    description: 'Of an order that waits: for which price.'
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
                    description: How many lots others see at a time, 0 for all.
                clientOrderText:
                    type: string
                    description: The text that client_order_id stands for, if it is longer than a few letters.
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
        OpenAccountRequest:
            type: object
            properties:
                account:
                    type: string
                participant:
                    type: string
                    description: |-
                        Whom the account belongs to for ever: only traders whose certificate names this participant
                         may use and see it. Empty for traders whose certificate names none. 1 to 16 letters, digits,
                         dots and hyphens.
        OrderEvent:
            type: object
            properties:
                orderId:
                    type: string
                    description: 0 when a new order was refused.
                clientOrderId:
                    type: string
                    description: |-
                        Of a cancel or amend its own, if it had one. 0 when one was refused of an order
                         that is not live.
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
                    type: string
                    format: enum
                kind:
                    enum:
                        - KIND_UNSPECIFIED
                        - KIND_LIMIT
                        - KIND_MARKET
                        - KIND_POST_ONLY
                    type: string
                    description: Of an accepted order.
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
                    description: As the event leaves the order; of a market order how far it may trade.
                volume:
                    type: string
                    description: Lots that came in, were left by an amend, or were cancelled.
                oldPrice:
                    type: string
                    description: Before an amend, and whether it kept the order's place in its queue.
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
                    description: Of an accepted order that waits, and when it is triggered.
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
                    description: The text that client_order_id stands for, when it is new and the text longer than a few letters.
            description: |-
                OrderEvent is what became of one order. A refusal has ids, account, reason and
                 message only.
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
                        True when the answer waited until an exchange can be rebuilt with them. An
                         answer to a durable request without it says in message why not; the order
                         stands all the same, unless message says that another exchange has taken over.
                averagePrice:
                    type: string
                    description: |-
                        Of what the request traded: the average price as a decimal, rounded to four decimals more than
                         the tick has, empty if nothing did; and the fees in minor units, of the quote asset if the instrument has one.
                fees:
                    type: string
                feesDecimal:
                    type: string
        OrderStatusResponse:
            type: object
            properties:
                answer:
                    allOf:
                        - $ref: '#/components/schemas/OrderResponse'
                    description: |-
                        The answer that the request with this id got. It does not say whether the order is
                         durable: Submit with resend and durable makes sure.
                live:
                    allOf:
                        - $ref: '#/components/schemas/LiveOrder'
                    description: The order as it rests or waits now; unset if it is done.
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
                    description: 'Lots that no live order will close. Of a spot instrument: what can be sold or withdrawn.'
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
                        Average decimal prices at which the lots are held, empty for none: those carried over at the last
                         settlement price, the others at what was paid. Rounded to four decimals more than the tick has.
                shortPrice:
                    type: string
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
                Restriction is what is set for a participant, or for an account. For each order the strictest counts that
                 is set for its account and for its participant.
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
                    description: It takes requests. Else it follows the one that does.
                globalSeq:
                    type: string
                    description: Last record that its state reflects.
                lagRecords:
                    type: string
                    description: |-
                        Records that it has not applied yet, of a standby; or not delivered, of the
                         active one.
                unsavedRecords:
                    type: string
                    description: Records since the newest checkpoint, and seconds; 0 seconds before the first.
                checkpointSeconds:
                    type: number
                    format: double
                covered:
                    type: boolean
                    description: Another exchange stands by, and lacks little.
                takeoverSeconds:
                    type: number
                    description: How long nobody took requests when this exchange took over; 0 if it has not.
                    format: double
                lostRecords:
                    type: string
                    description: Records that only this exchange had when the other one took over from it.
        SetLimitsRequest:
            type: object
            properties:
                participant:
                    type: string
                requests:
                    type: integer
                    description: |-
                        Orders and amends a second, of all accounts together, as many cancels, and ten times as many queries. Those above
                         it are refused with too-many-requests. As many may come at once after a second without any.
                    format: uint32
                orderLots:
                    type: string
                    description: Lots of one order.
                orderValue:
                    type: string
                    description: 'Worth of one order as a decimal amount such as "1000000.00": price by volume, in the currency.'
                margin:
                    type: string
                    description: 'Margin of all accounts together as a decimal amount: for their positions, and for orders that open some.'
            description: What is left out stays as it is, and 0 ends a limit.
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
                    description: 'False if storage is slow: it is in force, but would be lost with the exchange''s machine. Send it again.'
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
                        Decimal settlement price by instrument. Every listed one is named, but for those that have
                         expired. The price of one whose last trading day ends is final, closes all positions, and
                         may have four decimals more than the tick.
                unusual:
                    type: boolean
                    description: |-
                        Settle also if the day is far after the one before or no trading day, or if a final price is far beyond the daily limits. Nobody
                         can undo a settlement: without this, what looks like a typing error is refused.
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
                    description: Instruments that were settled for the last time.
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
                        The sender's own id, repeated in every answer; 0 for none. An account's orders,
                         amends and cancels share these ids. The exchange remembers at least the last
                         262,144 of them, of all accounts.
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
                        Decimal price such as "3921.4"; empty for a market order. Exactly one of
                         price and price_ticks is set for a limit order. A price of zero can only be set here.
                priceTicks:
                    type: string
                volume:
                    type: string
                durable:
                    type: boolean
                    description: |-
                        Answer only when the order's records, and all before them, are on disk on a
                         quorum of their shards: when an exchange can be rebuilt with the order in it.
                         The order trades at once either way.
                resend:
                    type: boolean
                    description: |-
                        The answer to this order may have been lost, and it is sent again. If the
                         exchange has taken it, it answers as it did then. Without resend, an order whose
                         id was used is refused.
                cancelOwn:
                    type: boolean
                    description: |-
                        Cancel the account's own orders that are in the way: those on the other side whose
                         prices this one reaches, and those that would close the lots that this one closes, the
                         newest first. Otherwise this one is refused. If it has waited for its trigger price, it
                         also shrinks to the lots that there still are.
                triggerPrice:
                    type: string
                    description: |-
                        With a trigger price the order waits until the last price reaches it, and then comes in like a new
                         order, of its kind and time in force. Only then are margin, fees and lots to close asked for; if it
                         would be refused, it is cancelled, with the reason. It waits until the settlement, or longer with GTC and GTD. If the last
                         price is there already, it is refused with would-trigger. At most one of these prices is set; zero can
                         only be set in the first.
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
                        Of an iceberg: how many lots others see at a time, up to volume. When they have traded, the next ones
                         appear at the end of the queue at its price. 0 shows all. Only an order that can rest may have it.
                clientOrderText:
                    type: string
                    description: |-
                        In place of client_order_id, a text of up to 56 bytes. The exchange answers with a client_order_id that stands
                         for it, and the order's records have the text.
tags:
    - name: Accounts
      description: Accounts opens accounts, moves money and answers what they hold.
    - name: Control
      description: Control runs the trading day.
    - name: MarketData
      description: MarketData publishes order books and the drop copy.
    - name: OrderEntry
      description: |-
        OrderEntry takes orders. A single call may come on any connection; within one
         Session answers come in the order of the requests, but for answers that wait
         for durability, which come when it is reached.
    - name: Participants
      description: Participants says which orders participants may send, and their accounts.
