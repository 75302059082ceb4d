/** The support team's commands: `lag`, `reindex TIME`, `failed`, `resend ID` and `discard ID`. */
import { connectFromEnvironment } from './connect.ts'
import { declarations } from './declarations.ts'

const [command, argument] = process.argv.slice(2)
await using client = await connectFromEnvironment()

if (command === 'lag') {
  for (const name of Object.keys(declarations.groups)) {
    console.log(`${name} ${await client.group(name).lag()}`)
  }
} else if (command === 'reindex') {
  await client.group('shop-search').seek('shop-orders', new Date(argument))
} else {
  for await (const letter of client.group('shop-mailer').deadLetters()) {
    if (command === 'failed') console.log(`${letter.id}: ${letter.reason}`)
    if (command === 'resend' && letter.id === argument) await letter.resend()
    if (command === 'discard' && letter.id === argument) await letter.discard()
  }
}
