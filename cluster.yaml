version: 1
topics:
  orders: {}
