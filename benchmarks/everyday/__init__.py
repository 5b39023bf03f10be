"""raftkafka beside Apache Kafka at what applications do all day: wait for records, commit, transact and monitor."""
