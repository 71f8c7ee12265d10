# Where variables come from: files, the caller, the file itself, and numbers of all kinds.
services:
  list:
    image: example/app:1
    env_file: [files/app.env, files/more.env]
    environment: [FROM_CALLER, NOT_SET, EMPTY=, "SPACES= a b ", "EQUALS=a=b=c", SECOND=mine]
  mapping:
    image: example/app:1
    env_file: files/more.env
    environment:
      FROM_CALLER:
      NOT_SET: null
      EMPTY: ""
      NUMBER: 8080
      FLOAT: 0.5
      BIG: 12345678901234567890
      FLAG: "true"
      WORD: yes
      TEXT: |
        two
        lines
      FOLDED: >-
        one
        line
