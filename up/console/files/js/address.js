// What the page keeps in its address, after the #, which no server sees: instrument, period, account and query.

const kept = () => new URLSearchParams(location.hash.slice(1))

export const recall = name => kept().get(name) ?? ''

export function remember(values) {
  const all = kept()
  for (const [name, value] of Object.entries(values)) {
    if (value) all.set(name, value)
    else all.delete(name)
  }
  history.replaceState(null, '', `#${all}`)
}
