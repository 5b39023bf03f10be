<?xml version="1.0" encoding="UTF-8"?>
<!-- Kafka Streams, with RocksDB. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>raftkafka</groupId>
    <artifactId>programs</artifactId>
    <version>1</version>
  </parent>
  <artifactId>streams-4.4</artifactId>
  <packaging>pom</packaging>
  <dependencies>
    <dependency>
      <groupId>org.apache.kafka</groupId>
      <artifactId>kafka-streams</artifactId>
      <version>4.4.0</version>
    </dependency>
  </dependencies>
</project>
