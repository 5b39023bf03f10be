"""The processor time of each interface that users call, beside what they would pick instead.

Each row has nodes of its own, with default settings. raftkafka and its peer alternate, and a figure is the median
processor time of all threads. For a program, it leaves out the interpreter's start and all imports, which the column
"start" shows. For kcat, it leaves out the time of `kcat -V`.

| input | records | value | partitions | topics, groups, schemas or requests | backlog |
|---|---|---|---|---|---|
| small | 4,000 | 60 bytes | 3 | 10 | 8 MiB |
| large | 120,000 | 350 bytes | 40 | 300 | 160 MiB |

- client, blocking: Each record has a key and two headers. After every 1,000, the program lets its client work, takes
  their outcomes, or commits. The consumer is a member of a group, and takes each key, value and header. Peer:
  confluent-kafka, which takes outcomes with a callback and `flush`.
- `rk`: The values are JSON documents. The input is a file, and the output is dropped. Peer: kcat, which reads no JSON;
  confluent-kafka for groups.
- HTTP, registry: The node's time for requests that each write one record, for pages with ten times as many records, and
  for schemas that are registered, looked up and fetched. Peer: none.
- link: The target node's time to copy a backlog from another node. Peer: MirrorMaker 2 and its target node. Three
  earlier copies do not warm its JVM fully, which flatters raftkafka.
- tiering, backup, restore: The node's time to upload, serve or restore a backlog. The store is the small S3 server of
  `tiers`, without a delay. Peer: obstore alone, which uploads a backup's files, or downloads them to synced files, 16
  at once.
"""
