/**
 * A sequence is a script of one step per line: a verb, then words and `name=value` options. Any
 * step may follow any other, so a script stays valid when lines are removed.
 */

export const CLUSTER = 'C'
export const TOPICS: readonly string[] = ['T', 'U', 'L']
export const LITE_PARENT: string = `mqadmin updateTopic -c ${CLUSTER} -t L -r 2 -w 2 -a +message.type=LITE`
export const LITE_GROUP: string = `mqadmin updateSubGroup -c ${CLUSTER} -g Lite --attributes +lite.bind.topic=L`

export class Step {
  readonly verb: string
  /** Everything after the verb. */
  readonly words: readonly string[]

  constructor(line: string) {
    const [verb = '', ...words] = line.trim().split(/\s+/)
    this.verb = verb
    this.words = words
  }

  word(index: number): string {
    return this.words[index] ?? ''
  }

  option(name: string, fallback = ''): string {
    return (
      this.words.find((word) => word.startsWith(`${name}=`))?.slice(name.length + 1) ?? fallback
    )
  }

  number(name: string, fallback: number): number {
    return Number(this.option(name, `${fallback}`))
  }

  has(word: string): boolean {
    return this.words.includes(word)
  }

  /** The value that follows a flag of `mqadmin`. */
  flag(name: string): string | undefined {
    const index = this.words.indexOf(name)
    return index < 0 ? undefined : this.words[index + 1]
  }
}
