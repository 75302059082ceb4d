/**
 * Shell snippets that send a first message with the gRPC clients. The clients are installed into a
 * separate directory, because the current one may be a project with its own packages, and a system
 * Python often rejects installations.
 */
import { SAMPLE_TOPIC } from './cluster-view.ts'

const BODY = 'hello by gRPC'
const FOLDER = 'grpc-try'

export function nodeSnippet(endpoint: string): string {
  return `  npm install --prefix ${FOLDER} rocketmq-client-nodejs
  NODE_PATH=${FOLDER}/node_modules node -e 'const { Producer } = require("rocketmq-client-nodejs")
    const producer = new Producer({ endpoints: "${endpoint}" })
    producer.startup()
      .then(() => producer.send({ topic: "${SAMPLE_TOPIC}", body: Buffer.from("${BODY}") }))
      .then(({ messageId }) => { console.log("sent", messageId); process.exit() })'`
}

/** Not indented, because indentation is significant in Python. */
export function pythonSnippet(endpoint: string): string {
  return `  python3 -m pip install --target ${FOLDER}/python rocketmq-python-client
  PYTHONPATH=${FOLDER}/python python3 -c 'from rocketmq import ClientConfiguration, Credentials
from rocketmq import Message, Producer
producer = Producer(ClientConfiguration("${endpoint}", Credentials()), ["${SAMPLE_TOPIC}"])
producer.startup()
message = Message()
message.topic, message.body = "${SAMPLE_TOPIC}", b"${BODY}"
print("sent", producer.send(message).message_id)
producer.shutdown()'`
}
