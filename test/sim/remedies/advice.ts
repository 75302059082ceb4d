/** Reads commands, settings and names from what a tool has printed, as an operator would. */
import assert from 'node:assert/strict'

/** A command ends with its line, or at the punctuation of the sentence around it. */
const COMMAND = /\bmqadmin ((?:'[^']*'|(?![,.;:](?:\s|$)| \(|[)\n]).)+)/g
const WORD = /(?:'[^']*'|<[^>]*>|\S)+/g
const SETTING = /\b([a-z][\w.]+)=(\S*?)(?=[,.;:]?(?:\s|$))/g

/** By the name between the angle brackets: the values that the advice leaves to the operator. */
export type Choices = Readonly<Record<string, string | number>>

export class Advice {
  /** The kind of the finding, or `hint`. */
  readonly kind: string
  readonly problem: string
  readonly text: string

  constructor(kind: string, problem: string, text: string) {
    this.kind = kind
    this.problem = problem
    this.text = text
  }

  /** Without the word `mqadmin`. */
  get commands(): string[] {
    return Array.from(this.text.matchAll(COMMAND), ([, command]) => command as string)
  }

  /** Every `key=value` outside the commands. */
  get settings(): Record<string, string> {
    const found = [...this.text.replace(COMMAND, '').matchAll(SETTING)]
    assert.ok(found.length > 0, `the advice names no setting: ${this.text}`)
    return Object.fromEntries(found.map(([, key, value]) => [key, value]))
  }

  /** The arguments of the first command that contains `part`. */
  command(part: string, choices: Choices = {}): string[] {
    const command = this.commands.find((one) => one.includes(part))
    assert.ok(command !== undefined, `the advice has no command with "${part}": ${this.text}`)
    return wordsOf(
      command.replace(/<([^>]+)>/g, (_, name: string) => {
        assert.ok(name in choices, `the case chooses no <${name}> for: ${command}`)
        return `${choices[name]}`
      }),
    )
  }

  /** For a remedy that is no command. Returns the first capture, such as a replica's id. */
  says(pattern: RegExp): string {
    assert.match(this.text, pattern)
    return pattern.exec(this.text)?.[1] ?? ''
  }
}

/** Splits a command line as a shell does. */
export function wordsOf(line: string): string[] {
  return Array.from(line.matchAll(WORD), ([word]) => word.replace(/'([^']*)'|\\(')/g, '$1$2'))
}
