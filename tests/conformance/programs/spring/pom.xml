<?xml version="1.0" encoding="UTF-8"?>
<!-- Spring for Apache Kafka. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>raftkafka</groupId>
    <artifactId>programs</artifactId>
    <version>1</version>
  </parent>
  <artifactId>spring-4.2</artifactId>
  <packaging>pom</packaging>
  <dependencies>
    <dependency>
      <groupId>org.springframework.kafka</groupId>
      <artifactId>spring-kafka</artifactId>
      <version>4.2.1</version>
    </dependency>
  </dependencies>
</project>
