/** Modal dialogs that confirm a change. The browser keeps the keyboard focus inside them. */
import { type ComponentChild, render } from 'preact'
import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import { change, type Options } from './cluster-client.ts'
import { html } from './html.ts'
import { t } from './language.ts'

export interface Field {
  readonly name: string
  readonly label: string
  readonly value?: string | number
  readonly type?: 'text' | 'number' | 'password' | 'new-password' | 'datetime-local' | 'area'
  /** Values, or values with their labels. */
  readonly choices?: readonly (string | readonly [value: string, label: string])[]
  /** Checkboxes, of which at least one is needed. The value lists the checked ones, with commas. */
  readonly flags?: readonly string[]
  readonly isOptional?: boolean
}

/** For an action of many steps. */
export interface Progress {
  /** The user has closed the dialog, so no further step should start. */
  readonly isCancelled: boolean
  /** `share`: from 0 to 1. */
  report(share: number, text: string): void
}

export interface DialogSpec {
  readonly title: string
  readonly text?: string
  readonly fields?: readonly Field[]
  /** The label of the submit button. */
  readonly action: string
  readonly isDanger?: boolean
  /** There is nothing to cancel. */
  readonly isNotice?: boolean
  act(values: Record<string, string>, progress: Progress): Promise<unknown>
  /** Called after the action has succeeded, or has stopped because it was cancelled. */
  done(): void
}

/** Shows a dialog, which stays open until the action succeeds or the user cancels. */
export function showDialog(question: DialogSpec): void {
  const place = document.createElement('div')
  document.body.append(place)
  const close = (): void => {
    render(null, place)
    place.remove()
  }
  render(html`<${Dialog} question=${question} close=${close} />`, place)
}

/** Runs a command that changes the cluster, after the user has confirmed it. Shows its warnings. */
export function confirmChange(
  command: string,
  question: Omit<DialogSpec, 'act'>,
  options: (values: Record<string, string>) => Options,
): void {
  const act = async (values: Record<string, string>): Promise<void> => {
    showWarnings(await change(command, options(values)))
  }
  showDialog({ ...question, act })
}

/** Shows the warnings in the result of a command, if it has any. */
export function showWarnings(result: unknown): void {
  const text = (result as { warnings?: string[] } | null)?.warnings?.join(' ')
  if (!text) return
  const notice = { title: t('Warning'), text, action: t('Close'), isNotice: true }
  showDialog({ ...notice, act: async () => {}, done() {} })
}

/** The values that the user has changed. The others may differ between broker groups. */
export function changedValues(
  fields: readonly Field[],
  values: Record<string, string>,
): Record<string, string> {
  const isChanged = ([name, value]: [string, string]): boolean => {
    return value !== String(fields.find((field) => field.name === name)?.value)
  }
  return Object.fromEntries(Object.entries(values).filter(isChanged))
}

function Dialog({ question, close }: { question: DialogSpec; close(): void }): ComponentChild {
  const dialog = useRef<HTMLDialogElement>(null)
  const [error, setError] = useState('')
  const [isBusy, setBusy] = useState(false)
  const [reported, setReported] = useState<{ share: number; text: string }>()
  // Opens before the first paint, so that the next keystroke goes to the dialog.
  useLayoutEffect(() => dialog.current?.showModal(), [])
  const submit = async (event: SubmitEvent): Promise<void> => {
    event.preventDefault()
    const data = new FormData(event.target as HTMLFormElement)
    const values = [...data.keys()].map((name) => [name, data.getAll(name).join()])
    setBusy(true)
    setError('')
    try {
      await question.act(Object.fromEntries(values), {
        get isCancelled() {
          return dialog.current?.open !== true
        },
        report: (share, text) => setReported({ share, text }),
      })
      close()
      question.done()
    } catch (reason) {
      setError((reason as Error).message)
      setBusy(false)
    }
  }
  const { title, text, fields = [], action, isDanger, isNotice } = question
  return html`<dialog ref=${dialog} onClose=${close} aria-label=${title}>
    <form onSubmit=${submit}>
      <h2>${title}</h2>
      ${text && html`<p>${text}</p>`}
      ${fields.map(labelled)}
      ${reported && html`<p><progress value=${reported.share} />${reported.text}</p>`}
      ${error && html`<div role="alert">${error}</div>`}
      <div class="row">
        ${!isNotice && html`<button type="button" onClick=${close}>${t('Cancel')}</button>`}
        <button class=${isDanger ? 'danger' : 'main'} disabled=${isBusy}>${action}</button>
      </div>
    </form>
  </dialog>`
}

/** A form field with its label. */
export function labelled(field: Field): ComponentChild {
  if (field.flags !== undefined) return html`<${Checkboxes} ...${field} />`
  return html`<label>${field.label}${input(field)}</label>`
}

function Checkboxes({ name, label, value = '', flags = [] }: Field): ComponentChild {
  const [checked, setChecked] = useState(String(value).split(',').filter(Boolean))
  const toggle = (flag: string): void =>
    setChecked((all) => (all.includes(flag) ? all.filter((one) => one !== flag) : [...all, flag]))
  return html`<fieldset class="flags"><legend>${label}</legend>${flags.map(
    (flag) =>
      html`<label><input type="checkbox" name=${name} value=${flag}
        checked=${checked.includes(flag)}
        required=${checked.length === 0} onChange=${() => toggle(flag)} /> ${flag}</label>`,
  )}</fieldset>`
}

/** Sets only default values, so that a redraw after an error keeps the user's input. */
function input({ name, type = 'text', value, choices, isOptional }: Field): ComponentChild {
  const required = isOptional !== true
  if (choices !== undefined) {
    return html`<select name=${name}>
      ${choices.map((choice) => {
        const [key, label] = typeof choice === 'string' ? [choice, choice] : choice
        return html`<option value=${key} defaultSelected=${key === value}>${label}</option>`
      })}
    </select>`
  }
  if (type === 'area') {
    return html`<textarea name=${name} rows="6" required=${required}>${value}</textarea>`
  }
  if (type === 'new-password') {
    // Browsers ignore "off" for passwords, and would fill in the visitor's own.
    return html`<input name=${name} type="password" required=${required} autocomplete=${type} />`
  }
  const step = type === 'datetime-local' ? 1 : undefined
  return html`<input name=${name} type=${type} defaultValue=${value} step=${step}
    required=${required} autocomplete="off" />`
}
