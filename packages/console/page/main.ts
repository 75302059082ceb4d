/** The page's entry point and router: the URL fragment selects the view. */

import { type ComponentChild, render } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import { QUERY_CHANGED } from './address.ts'
import { type About, about, isSignInOffered, signOut } from './cluster-client.ts'
import { html } from './html.ts'
import { LANGUAGE, switchLanguage, t } from './language.ts'
import { SignIn } from './sign-in.ts'
import { watch } from './throughput.ts'
import { useLoaded } from './use-response.ts'
import { ClusterView } from './views/cluster-view.ts'
import { ConsumerGroupsView, ConsumerGroupView } from './views/consumer-groups-view.ts'
import { DeadLettersView } from './views/dead-letters-view.ts'
import { MessagesView } from './views/messages-view.ts'
import { ProducersView } from './views/producers-view.ts'
import { QuotasView } from './views/quotas-view.ts'
import { SettingsView } from './views/settings-view.ts'
import { TailView } from './views/tail-view.ts'
import { TopicsView, TopicView } from './views/topics-view.ts'
import { signInNote, UsersView } from './views/users-view.ts'

const VIEWS = {
  cluster: t('Cluster'),
  topics: t('Topics'),
  producers: t('Producers'),
  groups: t('Consumers'),
  messages: t('Messages'),
  quotas: t('Quotas'),
  users: t('Users'),
  settings: t('Settings'),
}
const SIGN_IN = 'sign-in'
const SIGN_IN_EVERY_MS = 10_000
/** In that language itself, so that its readers find it. */
const OTHER_LANGUAGE = LANGUAGE === 'en' ? '中文' : 'English'

function Page(): ComponentChild {
  const [hash, setHash] = useState(location.hash)
  const [facts, setFacts] = useState<About>({ nameServers: [], isReadOnly: true })
  const [mustSignIn, setMustSignIn] = useState(false)
  const { value: offersSignIn } = useLoaded(SIGN_IN, isSignInOffered, SIGN_IN_EVERY_MS)
  useEffect(() => {
    const onSigned = (): void => {
      setMustSignIn(false)
      void about().then(setFacts)
    }
    for (const name of ['hashchange', QUERY_CHANGED])
      addEventListener(name, () => setHash(location.hash))
    addEventListener('signed', onSigned)
    addEventListener('unsigned', () => setMustSignIn(true))
    onSigned()
  }, [])
  // The name servers are shown only once the brokers have accepted the visitor.
  useEffect(() => void about().then(setFacts), [offersSignIn])
  const [path = '', query] = hash.replace(/^#\/?/, '').split('?')
  const [view = '', name = '', part = ''] = path.split('/')
  const current = Object.hasOwn(VIEWS, view) || view === SIGN_IN ? view : 'cluster'
  const place = { view: current, name: decoded(name), part, query: new URLSearchParams(query) }
  const nameServers = facts.nameServers.join(', ')
  return html`
    <header>
      <strong>RingLedger</strong>
      <nav>${Object.entries(VIEWS).map(
        ([key, title]) =>
          html`<a href=${`#/${key}`} aria-current=${key === current ? 'page' : undefined}>${title}</a>`,
      )}</nav>
      <span class="quiet servers" title=${nameServers}>${nameServers}</span>
      <button class="plain" onClick=${switchLanguage}>${OTHER_LANGUAGE}</button>
      ${(offersSignIn || facts.user !== undefined) && account(facts)}
    </header>
    <main key=${facts.user}>
      ${mustSignIn ? html`<${SignIn} isDemanded=${true} />` : show(place, facts, offersSignIn)}
    </main>`
}

/** A typed URL may contain a lone %. */
function decoded(name: string): string {
  try {
    return decodeURIComponent(name)
  } catch {
    return name
  }
}

interface Route {
  readonly view: string
  readonly name: string
  readonly part: string
  readonly query: URLSearchParams
}

function show(
  { view, name, part, query }: Route,
  { isReadOnly, user }: About,
  offersSignIn: boolean | undefined,
): ComponentChild {
  if (view === SIGN_IN) return html`<${SignIn} isDemanded=${false} />`
  if (view === 'topics' && part === 'tail') return html`<${TailView} key=${name} topic=${name} />`
  if (view === 'topics') {
    return name === ''
      ? html`<${TopicsView} isReadOnly=${isReadOnly} />`
      : html`<${TopicView} key=${name} topic=${name} isReadOnly=${isReadOnly} />`
  }
  if (view === 'groups' && part === 'dead-letters') {
    return html`<${DeadLettersView} key=${name} group=${name} isReadOnly=${isReadOnly} />`
  }
  if (view === 'groups') {
    return name === ''
      ? html`<${ConsumerGroupsView} isReadOnly=${isReadOnly} />`
      : html`<${ConsumerGroupView} key=${name} group=${name} isReadOnly=${isReadOnly} />`
  }
  if (view === 'messages') {
    return html`<${MessagesView} key=${String(query)} query=${query} isReadOnly=${isReadOnly} />`
  }
  if (view === 'producers') return html`<${ProducersView} />`
  if (view === 'users' && user === undefined) return signInNote(offersSignIn)
  if (view === 'users') return html`<${UsersView} isReadOnly=${isReadOnly} />`
  if (view === 'settings') return html`<${SettingsView} />`
  if (view === 'quotas') return html`<${QuotasView} />`
  return html`<${ClusterView} isReadOnly=${isReadOnly} />`
}

function account({ user }: About): ComponentChild {
  const leave = (): void => void signOut().then(() => dispatchEvent(new Event('signed')))
  return user === undefined
    ? html`<a href=${`#/${SIGN_IN}`}>${t('Sign in')}</a>`
    : html`<button onClick=${leave}>${t('Sign out {user}', { user })}</button>`
}

document.documentElement.lang = LANGUAGE
document.title = t('RingLedger console')
render(html`<${Page} />`, document.body)
void watch()
