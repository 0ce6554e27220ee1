// QuickFIX/C++ and jspurefix trade on a playground while they, the gateway, an exchange and the storage leaders are killed.
// They share an account, so each must get every report. `make fix` runs this.
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { connect } from 'node:http2'
import { tmpdir } from 'node:os'
import { createInterface } from 'node:readline'
import { after, before, test } from 'node:test'
import { setTimeout as pause } from 'node:timers/promises'

const store = mkdtempSync(`${tmpdir()}/fix-clients-`)
const envelope = new Set(['8', '9', '10', '34', '43', '49', '52', '56', '97', '122']) // tags that may differ between copies of a report
const bodies = new Map() // by ExecID: the first copy that any client got
const faults = []
let playground, where, notes = '', orders = 0

// within reports whether a condition comes to hold in time.
async function within (seconds, holds) {
  for (const end = Date.now() + seconds * 1000; Date.now() < end; await pause(10)) {
    assert.deepEqual(faults, [])
    if (await holds()) return true
  }
  return false
}

async function until (what, holds) {
  if (await within(60, holds)) return
  faults.push(`never: ${what}`) // the remaining tests fail at once
  assert.fail(`never: ${what}\n${notes.slice(-5000)}`)
}

// QuickFIX resets a session at the end of its day, which must not fall into the test.
const [FIX_DAY_START, FIX_DAY_END] = [-1, 1].map(hours => new Date(Date.now() + hours * 3600_000).toISOString().slice(11, 19))

// Client has what all processes of one session have received.
class Client {
  messages = []
  reports = new Map() // by ExecID
  logons = 0

  constructor (name, launch) { Object.assign(this, { name, launch }) }

  async start (more) {
    const [FIX_HOST, FIX_PORT] = where.fix.split(':'), { key: FIX_KEY, secret: FIX_SECRET } = where.futures, logons = this.logons
    this.process = this.launch({ FIX_HOST, FIX_PORT, FIX_KEY, FIX_SECRET, FIX_DAY_START, FIX_DAY_END, FIX_SENDER: this.name, FIX_STORE: store, ...more })
    this.closed = once(this.process, 'close').then(([code, signal]) => signal === 'SIGKILL' || faults.push(`${this.name} ended with ${signal ?? code}`))
    createInterface(this.process.stdout).on('line', line => this.receive(line))
    await until(`${this.name} logs on`, () => this.logons > logons)
  }

  async kill () {
    this.process?.kill('SIGKILL')
    await this.closed
  }

  receive (line) {
    notes += line + '\n'
    const fields = line.split('|').filter(Boolean).map(field => field.split('=')), m = Object.fromEntries(fields), id = m[17]
    this.messages.push(m)
    if (m[35] === 'A') this.logons++
    if (m[35] === '3' || m[141] === 'Y') faults.push(`a Reject or a reset: ${line}`)
    if (!id?.startsWith('IF2501-')) return // no record has made it
    const body = fields.filter(([tag]) => !envelope.has(tag)).map(field => field.join('=')).sort().join('|') // QuickFIX reorders them
    if (!bodies.has(id)) bodies.set(id, body)
    if (bodies.get(id) !== body) faults.push(`${bodies.get(id)} has become ${body}`)
    if (!this.reports.has(id)) this.reports.set(id, m)
    else if (m[43] !== 'Y' || m[34] !== this.reports.get(id)[34]) faults.push(`this came twice: ${line}`)
  }

  find (fields) { return this.messages.find(m => Object.entries(fields).every(([tag, value]) => m[tag] === value)) }
  gets (fields) { return until(`${this.name} gets ${JSON.stringify(fields)}`, () => this.find(fields)) }
  send (command) { this.process.stdin.write(command + '\n') }

  ask (command, fields) {
    this.send(command)
    return this.gets(fields)
  }

  order () {
    const name = `order-${++orders}`
    this.send(`${orders % 2 ? 'buy' : 'sell'} ${name}`)
    return name
  }

  // burst returns while reports are on their way.
  async burst () {
    const [first] = Array.from({ length: 10 }, () => this.order())
    await this.gets({ 11: first })
  }

  // trade returns the name of a filled order. It may take several: a slow failover rejects orders.
  async trade () {
    const names = [], filled = () => names.find(name => this.find({ 11: name, 39: '2' }))
    await until(`${this.name} trades`, () => {
      names.push(this.order())
      return within(5, filled)
    })
    return filled()
  }

  hasAll () { return until(`${this.name} has every report`, () => this.reports.size === bodies.size) }
}

const stdio = ['pipe', 'pipe', 'inherit']
const spares = [1, 2, 3].map(() => spawn(process.execPath, ['jspurefix/trade.mjs'], { stdio })) // the library takes seconds to load
const cpp = new Client('QUICKFIX', settings => spawn('../../bin/fix-trade', { stdio, env: { ...process.env, ...settings } }))
const js = new Client('JSPUREFIX', settings => {
  spares[0].stdin.write(JSON.stringify(settings) + '\n')
  return spares.shift()
})
const auditor = new Client('AUDITOR', cpp.launch)
const both = action => Promise.all([cpp, js].map(action))

async function bothGoOn () {
  await both(c => c.trade())
  await both(c => c.hasAll())
}

// shown returns a value from the page's view of the exchanges or shards, once there is one.
async function shown (kind, pick) {
  const news = await fetch(`${where.http}/watch`, { signal: AbortSignal.timeout(60_000) })
  let text = ''
  for await (const chunk of news.body.pipeThrough(new TextDecoderStream())) {
    text += chunk
    for (const [, data] of text.matchAll(new RegExp(`event: ${kind}\\ndata: (.*)\\n`, 'g'))) {
      const value = pick(JSON.parse(data))
      if (value) return value
    }
  }
  assert.fail(`the page's news ended: ${text}`)
}

const activeExchange = () => shown('exchanges', all => all?.find(x => x.state === 'active')?.address)

// kill kills a process, which the playground restarts after 5 s.
const kill = (name, signal = 'SIGKILL') => process.kill(where.processes.find(p => p.name === name).pid, signal)

// cancelAll cancels the account's orders over gRPC, without the gateway.
async function cancelAll (exchange) {
  const link = connect(`http://${exchange}`)
  const call = link.request({ ':method': 'POST', ':path': '/countinghouse.exchange.v1.OrderEntry/CancelAll', 'content-type': 'application/grpc' })
  call.end(Buffer.from('000000000308e807', 'hex')) // account: 1000
  await once(call.resume(), 'close')
  link.close()
}

before(async () => {
  playground = spawn('../../bin/countinghouse', ['playground', '-o', 'json', '--rate', '50'], { stdio: ['ignore', 'pipe', 'pipe'] })
  playground.stderr.on('data', text => { notes += text })
  where = JSON.parse(await new Promise((resolve, reject) => {
    createInterface(playground.stdout).once('line', resolve)
    playground.on('exit', code => reject(new Error(`the playground ended with ${code}: ${notes}`)))
  }))
  await both(c => c.start())
}, { timeout: 120_000 })

after(async () => {
  await Promise.all([cpp, js, auditor, ...spares].map(c => c.kill()))
  if (playground.kill('SIGINT')) await once(playground, 'exit')
  rmSync(store, { recursive: true })
}, { timeout: 60_000 })

test('orders are placed, replaced, listed, cancelled and rejected', async () => {
  await cpp.ask('buy first 3800', { 11: 'first', 150: '0', 1: '1000', 44: '3800.0' })
  await cpp.ask('replace second first 3800.2', { 11: 'second', 150: '5', 41: 'first', 44: '3800.2' })
  await cpp.ask('status all', { 11: 'second', 150: 'I', 911: '1' })
  await cpp.ask('cancel third second', { 11: 'third', 150: '4', 41: 'second', 151: '0' })
  await cpp.ask('buy far 9999', { 11: 'far', 150: '8' })
  await cpp.ask('book top', { 35: 'W', 262: 'top' })
  assert.ok(cpp.find({ 35: 'W' })[268] >= 2, 'the book is empty')
  await bothGoOn()
})

for (const [victim, other] of [[cpp, js], [js, cpp]]) {
  test(`${victim.name} is killed and resumes`, async () => {
    await other.burst()
    await victim.kill()
    const missed = await other.trade()
    await victim.start()
    await victim.gets({ 11: missed, 39: '2', 43: 'Y' })
    await bothGoOn()
  })
}

test('the gateway is killed', async () => {
  await cpp.ask('buy rests 3800', { 11: 'rests', 150: '0' })
  const exchange = await activeExchange()
  await both(c => c.burst())
  kill('gateway', 'SIGSTOP') // the next order is lost, so the new gateway sends a ResendRequest just before the missed reports
  const sent = () => JSON.parse(readFileSync(`${store}/${js.name}.json`)).out, before = sent()
  js.order()
  await until('an order is sent', () => sent() > before)
  kill('gateway')
  await cancelAll(exchange)
  await both(c => c.gets({ 11: 'rests', 150: '4' }))
  await bothGoOn()
})

for (const [who, find] of Object.entries({
  'the active exchange': async () => `exchange ${await activeExchange()}`,
  'the leader of the first shard': async () => `storage node ${await shown('shards', all => all?.[0]?.leader)}`,
  'the leader of the second shard': async () => `storage node ${await shown('shards', all => all?.[1]?.leader)}`
})) {
  test(`${who} is killed`, async () => {
    const name = await find()
    await both(c => c.burst())
    kill(name)
    await bothGoOn()
  })
}

test('a resend from the first message brings the same reports', () => both(async c => {
  await c.kill()
  c.messages = []
  await c.start({ FIX_REWIND: 'yes' })
  for (const id of bodies.keys()) await c.gets({ 17: id, 43: 'Y' })
}))

test('the shards hold exactly the reports that the clients got', async () => {
  await auditor.start({ FIX_SINCE: cpp.reports.values().next().value[60] })
  await auditor.trade() // its reports come after the replay
  await auditor.hasAll()
  await both(c => c.hasAll())
  const kinds = {}, ends = {}
  for (const m of auditor.reports.values()) {
    kinds[m[37]] = (kinds[m[37]] ?? '') + m[150]
    ends[m[37]] = m[40] === '1' ? /^0[FC]$/ : /^05?[F4]$/ // a market order expires if the other side of the book is empty
  }
  for (const [order, all] of Object.entries(kinds)) assert.match(all, ends[order], `the ExecTypes of order ${order}`)
})
