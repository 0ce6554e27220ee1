// Whether all is well: the verdict, the problems, each engine, and the disk.
import { $, clock, count, grouped, list, make, set } from './dom.js'

const rateSamples = 4 // a rate is the mean since the oldest of these
const states = { ended: 'past trades', elsewhere: 'written by another process' }

let recent = [], heard

function verdict(text, kind) {
  set($('#verdict'), text)
  $('#verdict').className = 'pill ' + kind
  document.title = kind === 'live' ? 'Countinghouse' : `${text} · Countinghouse`
  $('#lost').hidden = kind !== ''
  document.body.classList.toggle('lost', kind === '')
}

export function showLost(error) {
  recent = []
  verdict('No connection', '')
  const age = heard ? `What you see is from ${clock(heard)}, your time. ` : ''
  if (error.status === 401) set($('#lost'), `The server no longer takes your key. ${age}Load the page again to enter another.`)
  else set($('#lost'), `${error.status ? error.message : 'The server does not answer.'} ${age}This page keeps trying.`)
}

export function showHealth(overview) {
  const { problems, clusters, disk } = overview
  heard = Date.now()
  recent = [...recent, overview].filter(o => overview.time - o.time < 10e9).slice(-rateSamples)
  if (problems.length) verdict(problems.length === 1 ? '1 problem' : `${problems.length} problems`, 'bad')
  else verdict('All is well', 'live')
  $('#problems').hidden = !problems.length
  list($('#problems'), problems, () => make('li'), set)
  list($('#engines'), clusters, card, fill)
  $('#disk').hidden = !disk
  if (disk) {
    $('#disk meter').value = 1 - disk.freeBytes / disk.totalBytes || 0
    set($('#disk span'), `${size(disk.freeBytes)} free of ${size(disk.totalBytes)}`)
  }
}

function size(bytes) {
  const power = bytes >= 2 ** 40 ? 4 : bytes >= 2 ** 30 ? 3 : 2, n = bytes / 1024 ** power
  return `${n.toFixed(n < 10 ? 1 : 0)} ${['MiB', 'GiB', 'TiB'][power - 2]}`
}

const figure = (name, title) => make('div', { title }, make('dt', {}, name), make('dd', {}, make('span'), ' ', make('small')))

const card = () => make('section', {}, make('div', {}, make('h2'), make('span', { class: 'state' })), make('dl', {},
  figure('last transaction', "The engine's own number of its last transaction"),
  figure('records/s', 'Each event is a record. Its texts and fields take further ones.'),
  figure('backup', 'The lake is the backup. It follows the store by a few seconds.')))

function fill(section, { name, state, status }) {
  const [sequence, rate, backup] = section.querySelectorAll('dd span'), lag = status?.backup.lagRecords ?? '0'
  section.className = state
  const isUnnamed = status && !status.engine
  set(section.querySelector('h2'), isUnnamed ? 'Your engine' : status?.engine ?? name)
  set(section.querySelector('.state'), status?.sequence === '0' ? 'ready' : states[state] ?? state)
  set(sequence, !status ? '–' : status.sequence === '0' ? 'none yet' : grouped(status.sequence))
  set(rate, status ? rateOf(name, status) : '–')
  set(backup, !status ? '–' : lag !== '0' ? grouped(lag) : status.backup.problem ? 'needs attention' : 'up to date')
  set(backup.nextElementSibling, lag === '0' ? '' : lag === '1' ? 'record behind' : 'records behind')
  backup.parentElement.classList.toggle('bad', Boolean(status?.backup.problem))
}

function rateOf(name, status) {
  const before = recent[0].clusters.find(c => c.name === name)?.status, seconds = (recent.at(-1).time - recent[0].time) / 1e9
  if (!before || seconds <= 0) return '–'
  return count(Math.ceil(Math.max(0, status.published - before.published) / seconds))
}
