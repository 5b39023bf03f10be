from raftkafka.client.producer.appending import Appender as Appender
from raftkafka.client.producer.appending import Filling as Filling
from raftkafka.client.producer.appending import Room as Room
from raftkafka.client.producer.appending import Sticky as Sticky
from raftkafka.client.producer.appending import murmur2 as murmur2
