# 账号
globalWhiteRemoteAddresses:
  - 10.10.103.*
accounts:
  - accessKey: shop
    secretKey: 00123456
    whiteRemoteAddress:
    admin: false
    defaultTopicPerm: PUB|SUB
    defaultGroupPerm: DENY
    topicPerms:
      - secret=DENY
      - prices = SUB
    groupPerms:
      - billing=SUB
      - all*=SUB
  - accessKey: ops
    secretKey: "密码-12345678"
    whiteRemoteAddress: 192.168.1.*
    admin: true
