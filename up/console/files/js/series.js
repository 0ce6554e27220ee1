// Decides what a result's columns mean in a chart: the axis, the groups, and the values.
import { millisOf } from './api.js'

export const isNumber = column => /^(int\d|float\d|numeric)$/.test(column.type)
export const isTime = column => /^(date|timestamp|timestamptz)$/.test(column.type)
const isText = column => !isNumber(column) && !isTime(column)
const isID = column => isNumber(column) && /(^|_)(account|id)$/.test(column.name)
const isWhole = column => column.type.startsWith('int')

// axisOf returns the column along which lines run, or -1 for bars.
export function axisOf(columns) {
  const time = columns.findIndex(isTime), hasOnlyAmounts = columns.every(c => isNumber(c) && !isID(c))
  return time < 0 && columns.length > 1 && hasOnlyAmounts ? 0 : time
}

// tellsApart reports whether no two rows agree in all of these columns.
const tellsApart = (rows, indexes) => new Set(rows.map(row => JSON.stringify(indexes.map(i => row[i])))).size === rows.length

// groupsOf returns the columns that name a line or a bar: texts, ids, and the first whole numbers if rows differ only by them.
export function groupsOf({ columns, rows }) {
  const x = axisOf(columns), others = [...columns.keys()].filter(i => i !== x), axis = x < 0 ? [] : [x]
  const isName = i => isText(columns[i]) || isID(columns[i])
  const named = others.filter(i => isName(i) && rows.some(row => row[i] !== null)), numbers = others.filter(i => !isName(i) && isNumber(columns[i]))
  for (let taken = 0; taken < numbers.length; taken++) {
    const leading = numbers.slice(0, taken), groups = [...named, ...leading].sort((a, b) => a - b)
    if (!leading.every(i => isWhole(columns[i]))) break
    const namesBars = x >= 0 || groups.length > 0
    if (namesBars && tellsApart(rows, [...axis, ...groups])) return groups
  }
  return named
}

// drawable returns the indexes of the columns that can be drawn. Those that may be names come last: the groups, and whole numbers before an amount.
export function drawable(result) {
  const { columns, rows } = result, groups = groupsOf(result)
  const numbers = [...columns.keys()].filter(i => rows.length && isNumber(columns[i]) && !isID(columns[i]) && i !== axisOf(columns))
  const firstAmount = numbers.find(i => !isWhole(columns[i])) ?? 0, mayBeName = i => groups.includes(i) || i < firstAmount
  return [...numbers.filter(i => !mayBeName(i)), ...numbers.filter(mayBeName)]
}

export const nameOf = (row, groups) => groups.map(i => row[i] ?? 'null').join(' · ')

// seriesOf returns a line for each group, the largest first. A line that has several values at one place has repeats set.
export function seriesOf(result, y) {
  const { columns, rows } = result, x = axisOf(columns), groups = groupsOf(result).filter(i => i !== y)
  const points = rows.filter(row => row[x] !== null && row[y] !== null)
    .map(row => ({ x: isTime(columns[x]) ? millisOf(row[x]) : Number(row[x]), y: Number(row[y]), row }))
    .filter(p => Number.isFinite(p.x) && Number.isFinite(p.y)).sort((a, b) => a.x - b.x)
  const lines = [...Map.groupBy(points, p => JSON.stringify(groups.map(i => p.row[i]))).values()].map(own => ({
    name: nameOf(own[0].row, groups) || columns[y].name,
    points: own,
    size: own.reduce((sum, p) => sum + Math.abs(p.y), 0),
    repeats: new Set(own.map(p => p.x)).size < own.length,
  }))
  return lines.sort((a, b) => b.size - a.size)
}

const second = 1000, minute = 60 * second, hour = 60 * minute, day = 24 * hour, firstMonday = 4 * day

const everyMillis = (ms, origin = 0) => ({
  ms, fits: time => (time - origin) % ms === 0, next: time => (Math.floor((time - origin) / ms) + 1) * ms + origin,
})

function everyMonths(months) {
  const next = time => Date.UTC(new Date(time).getUTCFullYear(), (Math.floor(new Date(time).getUTCMonth() / months) + 1) * months)
  return { ms: months * 31 * day, fits: time => next(time - 1) === time, next }
}

// timeSteps are the lengths by which people group times, from short to long.
export const timeSteps = [
  ...[1, 5, 10, 15, 30].map(n => everyMillis(n * second)), ...[1, 2, 3, 5, 10, 15, 20, 30].map(n => everyMillis(n * minute)),
  ...[1, 2, 3, 4, 6, 8, 12, 24].map(n => everyMillis(n * hour)), everyMillis(7 * day, firstMonday), ...[1, 3, 12].map(everyMonths),
]

// gapTest returns a function that reports whether a row is missing between two places. Times that lie on no grid have no gaps.
export function gapTest(places, isByTime) {
  if (isByTime) {
    const grid = timeSteps.findLast(step => places.every(step.fits))
    return (from, to) => Boolean(grid) && grid.next(from) < to
  }
  if (!places.every(Number.isSafeInteger)) return () => false
  const divisor = (a, b) => b ? divisor(b, a % b) : a
  const step = places.reduce((common, place) => divisor(common, Math.abs(place - places[0])), 0)
  return (from, to) => to - from > step
}
