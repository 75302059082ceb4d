/**
 * The URL holds what the visitor has typed or chosen on a page, so that it can be shared, and
 * survives a reload, another language and a visit to another page.
 */

/** The router draws the page again after it. */
export const QUERY_CHANGED = 'querychange'

export function currentQuery(): URLSearchParams {
  return new URLSearchParams(location.hash.split('?')[1])
}

/** An empty value removes its parameter. It adds no step to the browser's history. */
export function changeQuery(changes: Readonly<Record<string, string | undefined>>): void {
  const query = currentQuery()
  for (const [name, value] of Object.entries(changes)) {
    if (value) query.set(name, value)
    else query.delete(name)
  }
  const [path] = location.hash.split('?')
  history.replaceState(null, '', query.size === 0 ? path : `${path}?${query}`)
  dispatchEvent(new Event(QUERY_CHANGED))
}

/** The properties of a checkbox whose state is this parameter. */
export function queryFlag(name: string): { checked: boolean; onChange(): void } {
  const checked = currentQuery().has(name)
  return { checked, onChange: () => changeQuery({ [name]: checked ? '' : '1' }) }
}

/** The properties of a search field whose text is this parameter. */
export function querySearch(
  name: string,
  alsoChanges: Readonly<Record<string, string>> = {},
): { value: string; onInput(event: InputEvent): void } {
  return {
    value: currentQuery().get(name) ?? '',
    onInput: ({ target }) =>
      changeQuery({ [name]: (target as HTMLInputElement).value, ...alsoChanges }),
  }
}

/** The parameters for all fields of a submitted form, without spaces around them. */
export function submitted(event: SubmitEvent): Record<string, string> {
  event.preventDefault()
  const fields = [...new FormData(event.target as HTMLFormElement)]
  return Object.fromEntries(fields.map(([name, text]) => [name, String(text).trim()]))
}
