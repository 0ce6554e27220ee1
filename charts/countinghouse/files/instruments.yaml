# The default of exchange.instruments. exchange/order/instruments.yaml explains the fields.
currency: CNY
minor_unit: "0.01"
instruments:
  - name: IF2501 # CSI 300
    tick: "0.2"
    multiplier: "300"
    long_margin: "0.12"
    short_margin: "0.12"
    margin_group: index
    closing: today-first
    fees: {per: turnover, open: "0.000023", close: "0.000023", close_today: "0.00023"}
    reference_price: "3921.4"
    price_limit: "0.10"
    max_order_volume: 20
    position_limit: 5000
  - name: IC2501 # CSI 500
    tick: "0.2"
    multiplier: "200"
    long_margin: "0.12"
    short_margin: "0.12"
    margin_group: index
    closing: today-first
    fees: {per: turnover, open: "0.000023", close: "0.000023", close_today: "0.00023"}
    reference_price: "5800.0"
    price_limit: "0.10"
    max_order_volume: 20
    position_limit: 1200
  - name: IH2501 # SSE 50
    tick: "0.2"
    multiplier: "300"
    long_margin: "0.12"
    short_margin: "0.12"
    margin_group: index
    closing: today-first
    fees: {per: turnover, open: "0.000023", close: "0.000023", close_today: "0.00023"}
    reference_price: "2662.8"
    price_limit: "0.10"
    max_order_volume: 20
    position_limit: 1200
