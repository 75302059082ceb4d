/** Fills the texts in the folder `templates`. */
import { readFileSync } from 'node:fs'

/** @throws Error when the template has a `{{name}}` without a value */
export function fillTemplate(
  name: string,
  values: Readonly<Record<string, string | number | boolean>>,
): string {
  const template = readFileSync(new URL(`./templates/${name}.txt`, import.meta.url), 'utf8')
  return template.replace(/\{\{(.+?)\}\}/g, (_, key: string) => {
    const value = values[key]
    if (value === undefined) throw new Error(`the template ${name} has no value for ${key}`)
    return value.toLocaleString('en-US')
  })
}
