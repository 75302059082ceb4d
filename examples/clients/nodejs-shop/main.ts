/**
 * One process of the shop. Its lines on stdin stand for requests: `placed ORDER EMAIL`,
 * `paid ORDER EMAIL`, `pause` and `resume`. It prints the mails that it would send.
 */
import { createInterface } from 'node:readline'
import { DatabaseSync } from 'node:sqlite'
import { setTimeout } from 'node:timers/promises'
import { connectFromEnvironment } from './connect.ts'
import { DAY_MS, startShop } from './shop.ts'

await using client = await connectFromEnvironment()
using database = new DatabaseSync(process.env.DATABASE ?? 'shop.sqlite', { timeout: 10_000 })
const shop = await startShop({
  client,
  database,
  remindAfterMs: Number(process.env.REMIND_AFTER_MS ?? 14 * DAY_MS),
  reportEveryMs: Number(process.env.REPORT_EVERY_MS ?? DAY_MS),
  async provider({ to, subject }) {
    if (!to.includes('@')) return 400
    console.log(`mail ${subject}`)
    return 200
  },
})
console.log('ready')

let isRunning = true
const requests = createInterface({ input: process.stdin }).on('line', (line) => {
  const [request, order, email] = line.split(' ')
  if (request === 'pause' || request === 'resume') shop.billing[request]()
  else if (request === 'placed' || request === 'paid') shop.record(order, request, email)
  console.log(`done ${line}`)
})
process.once('SIGTERM', () => (isRunning = false))
while (isRunning) {
  await shop.relay().catch((error) => console.error(error.message))
  await setTimeout(100)
}
requests.close()
await shop.close()
