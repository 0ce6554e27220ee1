// A result as a chart: lines if it has a time or only numbers, and otherwise a bar for each row.
import { millisOf, plain, utc } from './api.js'
import { grouped, make } from './dom.js'
import { colour, steps, surface } from './draw.js'

const barsMax = 50
const inks = ['#3b74e0', '#e08a1e', '#1fa06b', '#d6455d', '#8c62d9', '#1aa3b8', '#b0872f', '#7d8796']

export const isNumber = column => /^(int\d|float\d|numeric)$/.test(column.type)
const isTime = column => /^(date|timestamp|timestamptz)$/.test(column.type)
const isText = column => !isNumber(column) && !isTime(column)

// axisOf returns the column along which lines run, or -1 for bars.
function axisOf(columns) {
  const time = columns.findIndex(isTime)
  return time < 0 && columns.length > 1 && columns.every(isNumber) ? 0 : time
}

// drawable returns the indexes of the columns that can be drawn.
export const drawable = ({ columns, rows }) => [...columns.keys()].filter(i => rows.length && isNumber(columns[i]) && i !== axisOf(columns))

export function plot(parent, result, y) {
  const x = axisOf(result.columns)
  if (x < 0) bars(parent, result, y)
  else lines(parent, result, x, y)
}

const note = text => make('p', { class: 'faint' }, text)

function bars(parent, { columns, rows }, y) {
  const first = rows.slice(0, barsMax), sizeOf = row => Number.isFinite(Number(row[y])) ? Math.abs(row[y]) : 0
  const most = Math.max(...first.map(sizeOf)) || 1
  parent.replaceChildren(make('table', {}, ...first.map((row, place) => {
    const name = row.filter((_, i) => isText(columns[i])).map(text => text ?? 'null').join(' · ') || String(place + 1)
    const bar = make('div', { class: row[y] < 0 && 'below' })
    bar.style.width = 100 * sizeOf(row) / most + '%'
    const value = columns[y].type.startsWith('float') ? row[y] : row[y] && grouped(plain(row[y]))
    return make('tr', {}, make('th', { title: name }, name), make('td', {}, value ?? 'null'), make('td', {}, bar))
  })), note(rows.length > barsMax ? `Only the first ${barsMax} rows are drawn.` : ''))
}

// lines draws one line for each value of the first column of texts.
function lines(parent, { columns, rows }, x, y) {
  const by = columns.findIndex(isText), isByTime = isTime(columns[x])
  const points = rows.filter(row => row[x] !== null && row[y] !== null)
    .map(row => ({ x: isByTime ? millisOf(row[x]) : Number(row[x]), y: Number(row[y]), name: by < 0 ? columns[y].name : row[by] ?? 'null' }))
    .filter(p => Number.isFinite(p.x) && Number.isFinite(p.y)).sort((a, b) => a.x - b.x)
  if (!points.length) return parent.replaceChildren(note('This column has no number to draw.'))
  const all = [...Map.groupBy(points, p => p.name)], series = all.slice(0, inks.length)
  const legend = series.map(([name], i) => {
    const dot = make('b', {}, '● ')
    dot.style.color = inks[i]
    return make('span', {}, dot, name)
  })
  const canvas = make('canvas', { role: 'img', 'aria-label': `${columns[y].name} by ${columns[x].name}` })
  parent.replaceChildren(canvas, make('p', {}, ...legend), note(all.length > series.length ? `Only ${series.length} of ${all.length} lines are drawn.` : ''))
  strokeLines(canvas, series.map(([, own]) => own), isByTime ? ms => utc(ms).slice(0, 19) + ' UTC' : String)
}

function strokeLines(canvas, series, nameOfX) {
  const { c, width, height } = surface(canvas), xs = series.flat().map(p => p.x), ys = series.flat().map(p => p.y)
  const first = Math.min(...xs), last = Math.max(...xs), least = Math.min(...ys), most = Math.max(...ys)
  const pad = (most - least) * 0.06 || Math.abs(most) * 0.1 || 1, low = least - pad, high = most + pad
  const marks = steps(low, high, 5, 0).map(value => [value, value.toLocaleString('en', { maximumSignificantDigits: 12 })])
  const left = 10 + Math.max(0, ...marks.map(([, text]) => c.measureText(text).width)), bottom = height - 20
  const across = x => left + 4 + (last > first ? (x - first) / (last - first) : 0.5) * (width - left - 8)
  const down = y => bottom - (y - low) / (high - low) * (bottom - 6)
  c.textBaseline = 'middle'
  c.textAlign = 'right'
  for (const [value, text] of marks) {
    c.fillStyle = colour('line')
    c.fillRect(left, Math.round(down(value)), width - left, 1)
    c.fillStyle = colour('faint')
    c.fillText(text, left - 6, down(value))
  }
  c.fillText(nameOfX(last), width, height - 7)
  c.textAlign = 'left'
  if (last > first) c.fillText(nameOfX(first), left, height - 7)
  c.lineWidth = 1.5
  series.forEach((points, i) => {
    c.strokeStyle = c.fillStyle = inks[i]
    c.beginPath()
    for (const p of points) c.lineTo(across(p.x), down(p.y))
    c.stroke()
    if (points.length < 100) points.forEach(p => c.fillRect(across(p.x) - 2, down(p.y) - 2, 4, 4))
  })
}
