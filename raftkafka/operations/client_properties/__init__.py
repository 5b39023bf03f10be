"""Reads the properties files of Kafka's clients and of librdkafka, with their TLS settings and logins.

Programs of users import `raftkafka.client_properties`.
"""
