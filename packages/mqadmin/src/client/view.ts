/**
 * The output of a command: the same facts as JSON and as sections of text. Commands build views,
 * and this module alone prints them.
 */

import {
  type Cell,
  type Column,
  columns,
  formatCell,
  formatTable,
  maxOf,
  type TableStyle,
} from '@ringledger/base'
import { stringifyJson } from '@ringledger/protocol'

export { columns }

export type Section =
  | {
      kind: 'table'
      title?: string
      columns: readonly Column[]
      rows: readonly (readonly Cell[])[]
      /** Printed instead of a table without rows. */
      empty: string
    }
  | { kind: 'fields'; title?: string; fields: readonly (readonly [string, Cell])[] }
  | { kind: 'text'; text: string }

export interface View {
  /** The document for `--json`, with at least everything that the sections show. */
  readonly json: unknown
  readonly sections: readonly Section[]
  /** Default: 0. */
  readonly exitCode?: number
}

export interface TextSink {
  write(text: string): unknown
  readonly isTTY?: boolean
}

/** Where a command writes: its result to `stdout`, progress and errors to `stderr`. */
export interface AdminIo {
  readonly stdout: TextSink
  readonly stderr: TextSink
  /** The input for confirmation prompts. Without it, nothing is confirmed. */
  readonly stdin?: () => NodeJS.ReadableStream
}

/** Prints a view. */
export function show(view: View, sink: TextSink, asJson: boolean): void {
  if (asJson) {
    sink.write(`${stringifyJson(view.json)}\n`)
    return
  }
  const style = sink.isTTY === true ? 'terminal' : 'plain'
  const blocks = view.sections.map((section) => sectionLines(section, style).join('\n'))
  sink.write(`${blocks.join('\n\n')}\n`)
}

function sectionLines(section: Section, style: TableStyle): string[] {
  if (section.kind === 'text') return [section.text]
  const title = section.title === undefined ? [] : [section.title]
  if (section.kind === 'fields') {
    const longest = Math.max(0, maxOf(section.fields.map(([name]) => name.length)))
    const lines = section.fields.map(([name, value]) => {
      return `${name.padEnd(longest)}  ${formatCell(value)}`
    })
    return [...title, ...lines]
  }
  if (section.rows.length === 0) return [...title, section.empty]
  return [...title, ...formatTable(section.columns, section.rows, style)]
}
