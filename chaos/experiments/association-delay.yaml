title: A new association takes minutes to resolve
description: >-
  Associating a private API with a VPC endpoint creates a DNS name, which reaches the four name servers after about a
  minute. A patient client asks its resolver only then, and gets the name at once. An early client asks right away. Its
  resolver caches that the name does not exist, so that client stays locked out for the negative TTL of 15 minutes.
  All times are on the DNS clock, which runs a minute in a second here. Try --vary negative_ttl=5s,60s,300s,900s.
configuration:
  negative_ttl: 900s
extensions:
- name: postern
  rate: 2
  cluster:
    dns_profile: {name: aws-delays, base: aws, negative-ttl: "${negative_ttl}"}
    dns_speed: 60
    # Each zone has a DNS server, so each client has a resolver of its own.
    zones: [a, b]
steady-state-hypothesis:
  title: A client that waits for the name servers gets the name within ten minutes
  probes:
  - {type: probe, name: patient client, tolerance: [0, 600000], provider: {type: postern, association: patient}}
method:
- {type: probe, name: early client, provider: {type: postern, association: early}}
- {type: probe, name: ns1, tolerance: [0, 600000], provider: {type: postern, association: ns1}}
- {type: probe, name: ns2, tolerance: [0, 600000], provider: {type: postern, association: ns2}}
- {type: probe, name: ns3, tolerance: [0, 600000], provider: {type: postern, association: ns3}}
- {type: probe, name: ns4, tolerance: [0, 600000], provider: {type: postern, association: ns4}}
