// Group consumers of KafkaJS with default settings. See "Readers" in ../README.md.
const { createHash } = require("node:crypto");
const { Kafka } = require("kafkajs");

const [servers, ...readers] = process.argv.slice(2);

const md5 = (bytes) => createHash("md5").update(bytes).digest("hex");

function kind(error) {
  if (error.cause) return kind(error.cause);
  if (error.name === "KafkaJSRequestTimeoutError" || error.message === "Connection timeout") return "timeout";
  return error.name.startsWith("KafkaJSConnection") ? "connection" : error.type || error.name;
}

const report = (groupId, event, error) => console.log(groupId, event, kind(error), JSON.stringify(error.message));

async function read(groupId, topic, start) {
  const kafka = new Kafka({ brokers: servers.split(",") });
  const earliest = start.endsWith("earliest");
  if (start.startsWith("reset-")) {
    const admin = kafka.admin();
    await admin.connect();
    await admin.resetOffsets({ groupId, topic, earliest });
    await admin.disconnect();
  }
  const consumer = kafka.consumer({ groupId });
  consumer.on(consumer.events.CRASH, ({ payload }) => report(groupId, payload.restart ? "error" : "crashed", payload.error));
  await consumer.connect();
  await consumer.subscribe({ topics: [topic], fromBeginning: earliest });
  const running = consumer.run({
    eachMessage: async ({ partition, message }) =>
      console.log(`${groupId} got ${partition} ${message.offset} ${message.key} ${md5(message.value)}`),
  });
  if (start.startsWith("seek-")) consumer.seek({ topic, partition: 0, offset: earliest ? "-2" : "-1" });
  await running;
}

function launch(groupId, topic, start) {
  read(groupId, topic, start).catch((error) => {
    const again = kind(error) === "timeout";
    report(groupId, again ? "error" : "crashed", error);
    if (again) launch(groupId, topic, start);
  });
}

for (const each of readers) launch(...each.split(":"));
process.stdin.on("end", () => process.exit(0)).resume();
