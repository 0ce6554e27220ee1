// The statement in the SQL box. It survives a reload in the address, and earlier ones are kept in the browser.
import { recall, remember } from './address.js'
import { $, make } from './dom.js'

const earlierMax = 50, storageKey = 'countinghouse-statements'
const rememberAfter = 300 // ms; browsers limit how often a page changes its address

export const editor = $('#sql textarea')
const earlierList = $('#earlier')
let earlier = [], remembering

// A browser may refuse storage. The list then lasts as long as the page.
function withStorage(use) {
  try {
    use(localStorage)
  } catch (e) {
    console.warn(e)
  }
}

function listEarlier() {
  const line = sql => sql.replace(/\s+/g, ' ').slice(0, 100)
  earlierList.hidden = !earlier.length
  earlierList.replaceChildren(make('option', { value: '' }, 'Earlier statements'), ...earlier.map(sql => make('option', { value: sql }, line(sql))))
}

// keep puts the box's statement at the top of the earlier ones.
export function keep() {
  const sql = editor.value
  remember({ sql })
  if (!sql.trim()) return
  withStorage(storage => { earlier = JSON.parse(storage.getItem(storageKey)) ?? earlier }) // another tab may have added some
  earlier = [sql, ...earlier.filter(other => other !== sql)].slice(0, earlierMax)
  withStorage(storage => storage.setItem(storageKey, JSON.stringify(earlier)))
  listEarlier()
}

// type replaces the selection as typing would. Only execCommand leaves a step for the browser's undo.
function type(text) {
  editor.focus({ preventScroll: true })
  document.execCommand('insertText', false, text)
}

export function replace(sql) {
  if (sql === editor.value) return
  keep()
  editor.select()
  type(sql)
}

// insert sets a name apart from the words beside it.
export function insert(name) {
  const before = editor.value.slice(0, editor.selectionStart), after = editor.value.slice(editor.selectionEnd)
  const spaceBefore = /[^\s(.]$/.test(before) ? ' ' : '', spaceAfter = /^[^\s),.;]/.test(after) ? ' ' : ''
  type(spaceBefore + name + spaceAfter)
}

// begin fills the box from the address, or else with a first statement. It runs neither, because anybody can send a link.
export function begin(first) {
  editor.value = recall('sql') || first
  withStorage(storage => { earlier = JSON.parse(storage.getItem(storageKey)) ?? [] })
  listEarlier()
}

editor.addEventListener('input', () => {
  clearTimeout(remembering)
  remembering = setTimeout(() => remember({ sql: editor.value }), rememberAfter)
})
earlierList.addEventListener('change', () => {
  const sql = earlierList.value
  earlierList.value = ''
  replace(sql)
})
addEventListener('hashchange', () => replace(recall('sql') || editor.value))
