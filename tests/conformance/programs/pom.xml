<?xml version="1.0" encoding="UTF-8"?>
<!-- The programs of this folder; `make conformance` copies the jars of each module to .conformance/programs/MODULE. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>raftkafka</groupId>
  <artifactId>programs</artifactId>
  <version>1</version>
  <packaging>pom</packaging>
  <modules>
    <module>connect</module>
    <module>flink/pom-1.20.xml</module>
    <module>flink/pom-2.2.xml</module>
    <module>spring</module>
    <module>streams</module>
  </modules>
  <dependencies>
    <!-- Without a binding, the programs would log nothing for the report of a failed test. -->
    <dependency>
      <groupId>org.slf4j</groupId>
      <artifactId>slf4j-api</artifactId>
      <version>2.0.20</version>
    </dependency>
    <dependency>
      <groupId>org.slf4j</groupId>
      <artifactId>slf4j-simple</artifactId>
      <version>2.0.20</version>
    </dependency>
  </dependencies>
  <build>
    <plugins>
      <plugin>
        <groupId>org.apache.maven.plugins</groupId>
        <artifactId>maven-dependency-plugin</artifactId>
        <version>3.11.0</version>
        <configuration>
          <includeScope>runtime</includeScope>
          <outputDirectory>${jars}/${project.artifactId}</outputDirectory>
        </configuration>
      </plugin>
    </plugins>
  </build>
</project>
