// The tables, columns and functions beside the SQL box, from the server's own catalog.
import { paced, selectAtOnce } from './api.js'
import { run } from './box.js'
import { $, make } from './dom.js'
import { insert } from './editor.js'

const columnsQuery = `select c.relname as table_name, obj_description(c.oid, 'pg_class') as about_table,
    a.attname as name, format_type(a.atttypid, a.atttypmod) as type, col_description(c.oid, a.attnum) as about
  from pg_class c join pg_namespace n on n.oid = c.relnamespace join pg_attribute a on a.attrelid = c.oid
  where n.nspname = 'public' and a.attnum > 0 order by c.relname, a.attnum`
const functionsQuery = `select proname as name, pg_get_function_arguments(oid) as arguments, obj_description(oid, 'pg_proc') as about
  from pg_proc where about is not null order by name`
const common = ['trades', 'fills', 'orders', 'instruments'] // these come first

let isListed = false

export function updateTables(overview) {
  if (overview.hasSql && !isListed) load(overview)
}

const load = paced(async overview => {
  try {
    const tables = Map.groupBy(await selectAtOnce(overview, columnsQuery), c => c.table_name)
    const names = new Set([...common.filter(name => tables.has(name)), ...tables.keys()])
    const functions = await selectAtOnce(overview, functionsQuery)
    $('#tables').replaceChildren(...[...names].map(name => table(name, tables.get(name))), ...functions.map(tableFunction))
    isListed = true
  } catch (e) {
    $('#tables').replaceChildren(make('p', { class: 'faint' }, e.message))
  }
})

const entry = (name, about, ...content) => make('details', {}, make('summary', {}, make('b', {}, name), make('small', {}, about ?? '')), ...content)
const action = (text, onclick, ...more) => make('div', {}, make('button', { type: 'button', onclick }, text), ...more)

function table(name, columns) {
  const sample = `select * from ${name} limit 100`
  return entry(name, columns[0].about_table, action(sample, () => run(sample)),
    ...columns.map(c => action(c.name, () => insert(c.name), make('span', { class: 'faint' }, ' ' + c.type), make('small', {}, c.about ?? ''))))
}

function tableFunction(f) {
  const call = `from ${f.name}(${f.arguments})`
  return entry(f.name + '()', f.about, action(call, () => insert(call)))
}

$('aside input').addEventListener('input', ({ target }) => {
  const wanted = target.value.trim().toLowerCase(), has = e => e.textContent.toLowerCase().includes(wanted)
  for (const details of $('#tables').querySelectorAll('details')) {
    const [summary, ...columns] = details.children
    details.hidden = !has(details)
    details.open = !has(summary)
    for (const column of columns) column.hidden = details.open && !has(column)
  }
})
