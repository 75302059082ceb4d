/** squiss-ts creates the queue `argv[3]` with its defaults, and prints the job that it gets. */
import { once } from 'node:events'
import { createRequire } from 'node:module'
import { join } from 'node:path'

const [modules = '', queueName] = process.argv.slice(2)
const { Squiss } = createRequire(join(modules, 'index.js'))('squiss-ts')

const awsConfig = { endpoint: process.env.AWS_ENDPOINT_URL }
const squiss = new Squiss({ awsConfig, queueName, deleteBatchSize: 1 })
await squiss.createQueue()
await squiss.sendMessage('job')
const received = once(squiss, 'message')
void squiss.start()
const [message] = await received
await message.del()
console.log(message.body)
process.exit(0)
