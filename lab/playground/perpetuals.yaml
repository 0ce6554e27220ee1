# Contracts for trading bots, which take a quantity for an amount of the base asset. So each multiplier is 1. The terms
# are made up.
currency: USDT
minor_unit: "0.0001"
instruments:
  - name: SOLUSDT
    tick: "0.01"
    multiplier: "1"
    long_margin: "0.05"
    short_margin: "0.05"
    closing: history-first
    fees: {per: turnover, maker: "0.0002", taker: "0.0005"}
    reference_price: "150.00"
    price_limit: "0.30"
    max_order_volume: 1000
  - name: LINKUSDT
    tick: "0.001"
    multiplier: "1"
    long_margin: "0.05"
    short_margin: "0.05"
    closing: history-first
    fees: {per: turnover, maker: "0.0002", taker: "0.0005"}
    reference_price: "15.000"
    price_limit: "0.30"
    max_order_volume: 1000
