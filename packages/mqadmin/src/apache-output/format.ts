/** What every command's format for Apache's output has in common. */

/**
 * Turns a command's `--json` document and its options into the text of Apache's mqadmin. What the
 * operator must know and that text has no place for goes to `warn`. Undefined: an option that
 * Apache's tool lacks asks for other facts, so the default output is printed.
 */
export type Format<Json = never, Options = object> = (
  json: Json,
  options: Options,
  warn: (text: string) => void,
) => string | undefined
