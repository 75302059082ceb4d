/**
 * Sends messages as part of a database transaction. A row is deleted only after its message is
 * stored. After a crash, or with several relays, it is sent again, and the topic drops that.
 */
import { randomUUID } from 'node:crypto'
import type { DatabaseSync } from 'node:sqlite'
import type { Topic } from 'ringledger/messaging'

type Row = { position: number; id: string; key: string; value: string }

export class Outbox<Value> {
  readonly #database: DatabaseSync
  readonly #topic: Topic<Value>

  /** The topic needs `deduplicate`. */
  constructor(database: DatabaseSync, topic: Topic<Value>) {
    this.#database = database
    this.#topic = topic
    database.exec(`CREATE TABLE IF NOT EXISTS outbox (
      position INTEGER PRIMARY KEY AUTOINCREMENT, id TEXT, key TEXT, value TEXT)`)
  }

  /** Call it within the transaction that makes the change. */
  add(key: string, value: Value): void {
    const insert = this.#database.prepare('INSERT INTO outbox (id, key, value) VALUES (?, ?, ?)')
    insert.run(randomUUID(), key, JSON.stringify(value))
  }

  /** Resolves when the outbox is empty. */
  async relay(): Promise<void> {
    const select = this.#database.prepare('SELECT * FROM outbox ORDER BY position LIMIT 500')
    const remove = this.#database.prepare(
      'DELETE FROM outbox WHERE position IN (SELECT value FROM json_each(?))',
    )
    for (let rows: Row[]; (rows = select.all() as Row[]).length > 0;) {
      await Promise.all(
        rows.map(({ id, key, value }) =>
          this.#topic.send(JSON.parse(value), { id, orderKey: key }),
        ),
      )
      remove.run(JSON.stringify(rows.map(({ position }) => position)))
    }
  }
}
