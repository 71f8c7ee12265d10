# Names and addresses: servers for DNS, extra hosts in both forms, an init process.
services:
  list:
    image: example/app:1
    dns: [1.1.1.1, 9.9.9.9]
    dns_search: [example.com, corp.example.com]
    extra_hosts: ["db:10.0.0.5", "api=10.0.0.6", "v6:2001:db8::1", "v6b:[2001:db8::2]"]
    init: true
    user: "1000:1000"
  mapping:
    image: example/app:1
    dns: 8.8.8.8
    dns_search: example.com
    extra_hosts: { zulu: 10.0.0.7, alpha: 10.0.0.8 }
    init: false
    stop_signal: SIGQUIT
