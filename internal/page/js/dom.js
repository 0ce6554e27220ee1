// Small helpers: elements, lists that keep their elements, numbers, calls.
export const $ = s => document.querySelector(s)

// make returns an element. Content is text or other elements, never HTML.
export function make(tag, attributes = {}, ...content) {
  const e = document.createElement(tag)
  for (const [name, value] of Object.entries(attributes)) {
    if (name.startsWith('on')) e.addEventListener(name.slice(2), value)
    else if (value !== undefined && value !== false) e.setAttribute(name, value)
  }
  e.append(...content)
  return e
}

// set changes a text only if it is another one, so that selections and focus stay.
export function set(e, text) { if (e.textContent !== String(text)) e.textContent = text }

// list gives a parent one child for each item. Children stay, so that the keyboard's focus does.
export function list(parent, items, create, fill) {
  while (parent.children.length > items.length) parent.lastElementChild.remove()
  items.forEach((item, i) => {
    if (!parent.children[i]) parent.append(create())
    fill(parent.children[i], item, i)
  })
}

// row returns a table's row with n cells.
export const row = n => () => make('tr', {}, ...Array.from({ length: n }, () => make('td')))

export const count = n => Number(n).toLocaleString('en')
export const clock = ms => new Date(ms).toLocaleTimeString('en-GB')

// grouped puts commas into the whole part of a decimal, which may be longer than a number holds.
export const grouped = decimal => decimal.replace('-', '−').replace(/\d+/, whole => whole.replace(/\B(?=(\d{3})+$)/g, ','))

// answer writes a section's status line.
export function answer(section, text, bad = false) {
  const p = $(`${section} .answer`)
  set(p, text)
  p.classList.toggle('bad', bad)
}

// call calls the gateway. It fails with the gateway's error message, and the status if there was an answer.
export async function call(path, options) {
  const response = await fetch(path, options).catch(() => { throw new Error('The gateway does not answer.') })
  const body = await response.json().catch(() => ({}))
  if (!response.ok) throw Object.assign(new Error(body.message || `The gateway answered ${response.status}.`), { status: response.status })
  return body
}

// sure asks before something happens that others notice. Without yes it only says something.
export function sure(question, yes) {
  const dialog = $('#ask')
  set(dialog.querySelector('p'), question)
  set(dialog.querySelector('[value=no]'), yes ? 'Leave it' : 'Close')
  set(dialog.querySelector('[value=yes]'), yes ?? '')
  dialog.querySelector('[value=yes]').hidden = !yes
  dialog.returnValue = 'no'
  dialog.showModal()
  return new Promise(done => dialog.addEventListener('close', () => done(dialog.returnValue === 'yes'), { once: true }))
}
