// The SQL box.
import { absent, decimalsFor, padded, plain, statement } from './api.js'
import { $, answer, count, make, set } from './dom.js'
import { begin, editor, keep, replace } from './editor.js'
import { plot } from './plot.js'
import { saveCSV } from './save.js'
import { drawable, isNumber } from './series.js'

const rowsMax = 1000, cellCharactersMax = 2000 // that are shown

const examples = {
  'Newest trades': 'select time, instrument, taker_side, price, quantity, fields\nfrom trades order by time desc limit 100',
  'Turnover': 'select instrument, sum(price * quantity) as turnover, count(*) as trades\nfrom trades group by instrument order by turnover desc limit 50',
  'Trades a minute': "select time, instrument, trades, close from bars('1m')\nwhere time > (select max(time) from trades) - interval 1 hour order by time",
  'Fees by account': 'select account, fee_asset, sum(fee) as fees, count(*) as fills\nfrom fills where fee is not null group by all order by fees desc limit 50',
  'Your own fields': "select fields->>'tier' as tier, count(*) as trades, sum(quantity) as quantity\nfrom trades group by tier order by trades desc",
}

const column = $('#views select')
let running // the AbortController of the statement
let shown // the result, with the statement that gave it
let down = [], wantsChart = false

export function updateBox(overview) {
  down = absent(overview)
  $('#skip').hidden = !down.length
  set($('#skip span'), `leave out ${down.join(', ')}, which cannot be read now`)
}

// doubtResult is for a server that may have another store now.
export function doubtResult() {
  if (shown) answer('#sql', 'These rows are from before the server was away. Run the statement again.')
}

// attempt runs work until it ends, is cancelled, or gives way to the next one. The server cancels a statement whose caller hangs up.
async function attempt(work) {
  running?.abort()
  const own = running = new AbortController(), began = performance.now()
  const seconds = () => (performance.now() - began) / 1000
  let progress = ''
  const tick = () => answer('#sql', `Running for ${seconds().toFixed(0)} s${progress}…`)
  const ticker = setInterval(tick, 1000)
  tick()
  $('#cancel').hidden = false
  $('#failure').hidden = true
  let outcome = '', failure = ''
  try {
    outcome = await work(own.signal, seconds, text => { progress = text })
  } catch (e) {
    if (own.signal.aborted) outcome = 'Cancelled.'
    else failure = e.message
  }
  clearInterval(ticker)
  if (running !== own) return
  $('#cancel').hidden = true
  $('#failure').hidden = !failure
  set($('#failure'), failure)
  answer('#sql', outcome)
}

const rowsText = n => `${count(n)} ${n === 1 ? 'row' : 'rows'}`

export function run(sql) {
  replace(sql)
  keep()
  const skipClusters = $('#skip input').checked ? down.join() : ''
  shown = undefined
  show()
  attempt(async (signal, seconds) => {
    const result = await (await statement(sql, [], { maxRows: rowsMax, skipClusters }, signal)).json()
    const took = `in ${seconds().toFixed(2)} s${skipClusters && `, without ${skipClusters}`}`, n = result.rows.length
    shown = { ...result, sql, skipClusters }
    $('#rows').replaceChildren(table(result))
    column.replaceChildren(...drawable(result).map(i => make('option', { value: i }, result.columns[i].name)))
    show()
    return `${rowsText(n)} ${took}`
  })
}

function table({ columns, rows }) {
  const kinds = columns.map(c => isNumber(c) ? 'number' : '')
  const brief = text => text.length > cellCharactersMax ? `${text.slice(0, cellCharactersMax)}… (${count(text.length)} characters)` : text
  const decimals = columns.map((c, i) => c.type === 'numeric' ? decimalsFor(rows.map(row => row[i])) : null)
  const trimmed = (value, i) => columns[i].type === 'numeric[]' ? value.replace(/[\d.]+/g, plain) : value
  const textOf = (value, i) => decimals[i] === null ? brief(trimmed(value, i)) : padded(value, decimals[i])
  const cell = (value, i) => value === null ? make('td', { class: 'null ' + kinds[i] }, 'null') : make('td', { class: kinds[i] }, textOf(value, i))
  return make('table', {},
    make('thead', {}, make('tr', {}, ...columns.map((c, i) => make('th', { class: kinds[i] }, c.name, ' ', make('small', {}, c.type))))),
    make('tbody', {}, ...rows.map(row => make('tr', {}, ...row.map(cell)))))
}

function show() {
  const canDraw = Boolean(shown) && column.length > 0, isChart = wantsChart && canDraw
  $('#views').hidden = !shown
  set($('#cut'), shown?.truncated ? `Only the first ${rowsText(shown.rows.length)} are shown. There are more, which Save CSV gives.` : '')
  $('#rows').hidden = !shown || isChart
  $('#plot').hidden = column.hidden = !isChart
  $('#astable').ariaPressed = !isChart
  $('#aschart').ariaPressed = isChart
  $('#aschart').disabled = !canDraw
  $('#aschart').title = canDraw ? '' : 'A chart needs rows, and a column of numbers'
  if (isChart) plot($('#plot'), shown, Number(column.value))
}

function save() {
  const { sql, skipClusters } = shown
  attempt(async (signal, _, report) => {
    const rows = await saveCSV(sql, skipClusters, signal, rows => report(`, ${rowsText(rows)} so far`))
    return `Saved ${rowsText(rows)}${skipClusters && `, without ${skipClusters}`}.`
  })
}

begin(examples['Newest trades'])
editor.addEventListener('keydown', e => {
  if (e.key === 'Enter' && (e.ctrlKey || e.metaKey)) run(editor.value)
})
$('#examples').append(...Object.entries(examples).map(([name, sql]) => make('button', { type: 'button', onclick: () => run(sql) }, name)))
$('#run').addEventListener('click', () => run(editor.value))
$('#cancel').addEventListener('click', () => running.abort())
$('#save').addEventListener('click', save)
$('#astable').addEventListener('click', () => { wantsChart = false; show() })
$('#aschart').addEventListener('click', () => { wantsChart = true; show() })
column.addEventListener('change', show)
addEventListener('resize', show)
