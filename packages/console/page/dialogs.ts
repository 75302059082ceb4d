/** Modal dialogs that confirm a change. The browser keeps the keyboard focus inside them. */
import { type ComponentChild, render } from 'preact'
import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import { change, type Options, type Rejection, type RejectionKind } from './cluster-client.ts'
import { html } from './html.ts'
import { t } from './language.ts'
import { useLoaded } from './use-response.ts'

export interface Field {
  readonly name: string
  readonly label: string
  readonly value?: string | number
  readonly type?: 'text' | 'number' | 'password' | 'new-password' | 'datetime-local' | 'area'
  /** Values, or values with their labels. */
  readonly choices?: readonly (string | readonly [value: string, label: string])[]
  /** For a text field: values that the browser offers. */
  readonly suggestions?: readonly string[]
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
  readonly text?: ComponentChild
  readonly fields?: readonly Field[]
  /** The label of the submit button. */
  readonly action: string
  readonly isDanger?: boolean
  /** There is nothing to cancel. */
  readonly isNotice?: boolean
  /** What the action would cost with the values of the form. It is shown before the user confirms. */
  preview?(values: Record<string, string>): Promise<readonly string[]>
  /** Texts in place of the server's, for these kinds of rejection. */
  readonly rejections?: Readonly<Partial<Record<RejectionKind, string>>>
  /** The notice that it returns is shown afterwards. */
  act(values: Record<string, string>, progress: Progress): Promise<Notice | undefined>
  /** Called after the action has succeeded, or has stopped because it was cancelled. */
  done(): void
}

export interface Notice {
  readonly title: string
  readonly text: ComponentChild
}

/** Shows a dialog, which stays open until the action succeeds, or the user cancels or leaves the page. */
export function showDialog(question: DialogSpec): void {
  const place = document.createElement('div')
  document.body.append(place)
  const { hash } = location
  // The event of a navigation comes later, also later than a dialog that follows it.
  const onNavigation = (): void => {
    if (location.hash !== hash) close()
  }
  const close = (): void => {
    removeEventListener('hashchange', onNavigation)
    render(null, place)
    place.remove()
  }
  addEventListener('hashchange', onNavigation)
  render(html`<${Dialog} question=${question} close=${close} />`, place)
}

function showNotice(notice: Notice): void {
  showDialog({
    ...notice,
    action: t('Close'),
    isNotice: true,
    act: async () => undefined,
    done() {},
  })
}

/** Runs a command that changes the cluster, after the user has confirmed it, and shows its notice. */
export function confirmChange<Result>(
  command: string,
  question: Omit<DialogSpec, 'act'>,
  options: (values: Record<string, string>) => Options,
  noticeOf: (result: Result) => Notice | undefined = warningsIn,
): void {
  const act: DialogSpec['act'] = async (values) =>
    noticeOf((await change(command, options(values))) as Result)
  showDialog({ ...question, act })
}

/** The warnings in the result of a command, if it has any. */
export function warningsIn(result: unknown): Notice | undefined {
  const text = (result as { warnings?: string[] } | null)?.warnings?.join('\n')
  return text ? { title: t('Warning'), text } : undefined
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
  const [edited, setEdited] = useState<Record<string, string>>()
  const { title, text, fields = [], action, isDanger, isNotice, preview, rejections } = question
  const valuesNow = (): Record<string, string> =>
    valuesOf(dialog.current!.querySelector('form')!, fields)
  // Opens before the first paint, so that the next keystroke goes to the dialog.
  useLayoutEffect(() => {
    dialog.current?.showModal()
    setEdited(valuesNow())
  }, [])
  const cost = useLoaded(preview && edited && JSON.stringify(edited), () => preview!(edited!))
  const textOf = ({ kind, message }: Rejection): string => rejections?.[kind] ?? message
  const submit = async (event: SubmitEvent): Promise<void> => {
    event.preventDefault()
    const progress: Progress = {
      get isCancelled() {
        return dialog.current?.open !== true
      },
      report: (share, text) => setReported({ share, text }),
    }
    setBusy(true)
    setError('')
    try {
      const notice = await question.act(valuesNow(), progress)
      close()
      question.done()
      if (notice !== undefined) showNotice(notice)
    } catch (reason) {
      if (progress.isCancelled) showNotice({ title, text: textOf(reason as Rejection) })
      setError(textOf(reason as Rejection))
      setBusy(false)
    }
  }
  // A failure to count must not prevent the change, which may be the way out of an outage.
  const isCounting = preview !== undefined && !cost.value && !cost.error
  const costs = isCounting
    ? [t('Counting the messages …')]
    : (cost.value ?? [cost.error && textOf(cost.error)])
  return html`<dialog ref=${dialog} onClose=${close} aria-label=${title}>
    <form onSubmit=${submit} onInput=${() => preview && setEdited(valuesNow())}>
      <h2>${title}</h2>
      ${text && html`<p>${text}</p>`}
      ${fields.map(labelled)}
      ${preview && html`<p role="status"><b>${costs.join('\n')}</b></p>`}
      ${reported && html`<p><progress value=${reported.share} />${reported.text}</p>`}
      ${error && html`<div role="alert">${error}</div>`}
      <div class="row">
        ${!isNotice && html`<button type="button" onClick=${close}>${t('Cancel')}</button>`}
        <button class=${isDanger ? 'danger' : 'main'}
          disabled=${isBusy || isCounting}>${action}</button>
      </div>
    </form>
  </dialog>`
}

/** Only the body of a message keeps the spaces around it. The sign-in form trims keys too. */
function valuesOf(form: HTMLFormElement, fields: readonly Field[]): Record<string, string> {
  const data = new FormData(form)
  return Object.fromEntries(
    fields.map(({ name, type }) => {
      const text = data.getAll(name).join()
      return [name, type === 'area' ? text : text.trim()]
    }),
  )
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
function input(field: Field): ComponentChild {
  const { name, type = 'text', value, choices, suggestions, isOptional } = field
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
  const listId = `${name}-suggestions`
  const step = type === 'datetime-local' ? 1 : undefined
  return html`<input name=${name} type=${type} defaultValue=${value} step=${step}
    list=${suggestions && listId} required=${required} autocomplete="off" />
    ${suggestions && html`<datalist id=${listId}>${suggestions.map((one) => html`<option value=${one} />`)}</datalist>`}`
}

/** For the dialogs of a topic, consumer group or ACL entry that another visitor may have deleted. */
export function ifDeleted(name: string): Pick<DialogSpec, 'rejections'> {
  return {
    rejections: { missing: t('Nothing was done, because {name} no longer exists.', { name }) },
  }
}

/** For the dialogs that create one. */
export const IF_TAKEN: Pick<DialogSpec, 'rejections'> = {
  rejections: { exists: t('This name already exists. Nothing was changed.') },
}
