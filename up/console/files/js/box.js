// The SQL box.
import { absent, statement } from './api.js'
import { $, answer, count, make, set } from './dom.js'
import { drawable, isNumber, plot } from './plot.js'

const rowsMax = 1000, cellCharactersMax = 2000 // that are shown

const examples = {
  'Newest trades': 'select time, instrument, taker_side, price, quantity, fields\nfrom trades order by time desc limit 100',
  'Turnover': 'select instrument, sum(price * quantity) as turnover, count(*) as trades\nfrom trades group by instrument order by turnover desc limit 50',
  'Trades a minute': "select time, instrument, trades, close from bars('1m')\nwhere time > (select max(time) from trades) - interval 1 hour order by time",
  'Fees by account': 'select account, fee_asset, sum(fee) as fees, count(*) as fills\nfrom fills where fee is not null group by all order by fees desc limit 50',
  'Your own fields': "select fields->>'tier' as tier, count(*) as trades, sum(quantity) as quantity\nfrom trades group by tier order by trades desc",
}

const editor = $('#sql textarea'), column = $('#views select')
let running // the AbortController of the statement
let shown // the result, with the statement that gave it
let down = [], wantsChart = false

export function updateBox(overview) {
  down = absent(overview)
  $('#skip').hidden = !down.length
  set($('#skip span'), `leave out ${down.join(', ')}, which cannot be read now`)
}

export function insert(text) {
  editor.setRangeText(text, editor.selectionStart, editor.selectionEnd, 'end')
  editor.focus()
}

// attempt runs work until it ends, is cancelled, or gives way to the next one. The server cancels a statement whose caller hangs up.
async function attempt(work) {
  running?.abort()
  const own = running = new AbortController(), began = performance.now()
  const seconds = () => (performance.now() - began) / 1000
  const tick = () => answer('#sql', `Running for ${seconds().toFixed(0)} s…`)
  const ticker = setInterval(tick, 1000)
  tick()
  $('#cancel').hidden = false
  $('#failure').hidden = true
  let outcome = '', failure = ''
  try {
    outcome = await work(own.signal, seconds)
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

export function run(sql) {
  editor.value = sql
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
    return result.truncated ? `Only the first ${count(n)} rows, ${took}. There are more.` : `${count(n)} ${n === 1 ? 'row' : 'rows'} ${took}`
  })
}

function table({ columns, rows }) {
  const kinds = columns.map(c => isNumber(c) ? 'number' : '')
  const brief = text => text.length > cellCharactersMax ? `${text.slice(0, cellCharactersMax)}… (${count(text.length)} characters)` : text
  const cell = (value, i) => value === null ? make('td', { class: 'null ' + kinds[i] }, 'null') : make('td', { class: kinds[i] }, brief(value))
  return make('table', {},
    make('thead', {}, make('tr', {}, ...columns.map((c, i) => make('th', { class: kinds[i] }, c.name, ' ', make('small', {}, c.type))))),
    make('tbody', {}, ...rows.map(row => make('tr', {}, ...row.map(cell)))))
}

function show() {
  const canDraw = Boolean(shown) && column.length > 0, isChart = wantsChart && canDraw
  $('#views').hidden = !shown
  $('#rows').hidden = !shown || isChart
  $('#plot').hidden = column.hidden = !isChart
  $('#astable').ariaPressed = !isChart
  $('#aschart').ariaPressed = isChart
  $('#aschart').disabled = !canDraw
  $('#aschart').title = canDraw ? '' : 'A chart needs rows, and a column of numbers'
  if (isChart) plot($('#plot'), shown, Number(column.value))
}

// save leaves the CSV to the server, which has all rows, and keeps texts from becoming formulas.
function save() {
  const { sql, skipClusters } = shown
  attempt(async signal => {
    const href = URL.createObjectURL(await (await statement(sql, [], { format: 'csv', skipClusters }, signal)).blob())
    make('a', { href, download: 'result.csv' }).click()
    setTimeout(() => URL.revokeObjectURL(href), 60_000)
    return `Saved all rows${skipClusters && `, without ${skipClusters}`}.${shown?.truncated ? ' This page shows only the first ones.' : ''}`
  })
}

editor.value ||= examples['Newest trades']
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
