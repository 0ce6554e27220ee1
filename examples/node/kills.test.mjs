// Run by "make own-engine".
import assert from 'node:assert/strict'
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import fs from 'node:fs'
import net from 'node:net'
import os from 'node:os'
import path from 'node:path'
import test from 'node:test'
import { setTimeout as pause } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { connectSidecar } from './connect.mjs'

const here = (name) => fileURLToPath(new URL(name, import.meta.url))
const bin = (name) => here(`../../bin/${name}`)
const run = async (program, ...args) => (await promisify(execFile)(program, args, { maxBuffer: 1 << 28 })).stdout

const running = new Set()

// Program is a process that only the test may end.
class Program {
  constructor(...command) {
    this.command = command
    this.start()
  }

  start() {
    this.output = ''
    this.process = spawn(this.command[0], this.command.slice(1))
    this.closed = once(this.process, 'close')
    for (const stream of [this.process.stdout, this.process.stderr]) stream.on('data', (text) => (this.output += text))
    running.add(this)
  }

  async kill(signal = 'SIGKILL') {
    running.delete(this)
    this.process.kill(signal)
    const [code] = await this.closed
    return code
  }

  toString() {
    return `${this.command.join(' ')}\n${this.output.slice(-2000)}`
  }
}

async function until(what, done) {
  for (const end = Date.now() + 90_000; ; await pause(50)) {
    for (const p of running) assert.equal(p.process.exitCode ?? p.process.signalCode, null, String(p))
    const result = await done()
    if (result) return result
    assert.ok(Date.now() < end, `waited in vain until ${what}\n${[...running].join('\n')}`)
  }
}

// statusOf returns undefined if the sidecar does not answer.
async function statusOf(address) {
  const sidecar = connectSidecar(address)
  const status = await new Promise((resolve) => sidecar.getStatus({}, { deadline: Date.now() + 2000 }, (_, answer) => resolve(answer)))
  sidecar.close()
  return status
}

// Outgoing connections come from 127.0.0.1, so none takes one of these ports while its server is down.
async function freeAddresses(n) {
  const servers = Array.from({ length: n }, () => net.createServer().listen(0, '127.0.0.2'))
  await Promise.all(servers.map((s) => once(s, 'listening')))
  const addresses = servers.map((s) => `127.0.0.2:${s.address().port}`)
  await Promise.all(servers.map((s) => once(s.close(), 'close')))
  return addresses
}

// When the test ends, all programs are killed and the directory is removed.
function temporaryDir(t) {
  const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'own-engine-'))
  t.after(async () => {
    await Promise.all([...running].map((p) => p.kill()))
    fs.rmSync(dir, { recursive: true })
  })
  return dir
}

const endless = '1000000000'

test('every trade arrives once, while engines, sidecar, consumer and leaders are killed, and standbys take over', { timeout: 300_000 }, async (t) => {
  const dir = temporaryDir(t)
  const [shards, copy, lake] = ['shards.yaml', 'trades.jsonl', 'lake'].map((name) => path.join(dir, name))
  const [address, partner, ...others] = await freeAddresses(5)
  const members = others.map((address, i) => ({ id: `n${i}`, address }))
  const instruments = ['__ACCOUNT__', 'ABC', 'XYZ']
  fs.writeFileSync(shards, JSON.stringify({ cluster: 'own', shards: [{ name: 's1', instruments, members }] }))
  const nodes = new Map(members.map(({ id, address }) => [id, new Program(
    bin('storagenode'), '--cluster=own', '--shard=s1', `--id=${id}`, `--listen=${address}`, `--data-dir=${dir}/${id}`,
    `--peers=${members.map((m) => `${m.id}=${m.address}`)}`, `--instruments=${instruments}`, '--segment-bytes=4MiB',
  )]))
  const leader = () => until('a member leads', async () => {
    const stats = await run(bin('countinghouse'), 'stats', '--shards', shards, '-o', 'json').catch((error) => error.stdout)
    return nodes.get(JSON.parse(stats).find((m) => m.status?.state.toLowerCase() === 'leader')?.member)
  })

  const both = `${address},${partner}`
  const consumer = new Program(process.execPath, here('consumer.mjs'), both, copy)
  const consumed = () => fs.readFileSync(copy, { encoding: 'utf8', flag: 'a+' }).split('\n').slice(0, -1).flatMap((line) => JSON.parse(line).trades)
  const tradesFlow = async () => {
    const before = consumed().length
    await until('the consumer gets more trades', () => consumed().length >= before + 100)
  }

  const startSidecar = (at, ...flags) => new Program(bin('countinghouse'), 'sidecar', '--shards', shards, '--listen', at, ...flags)

  async function killInTurn(engine, sidecar) {
    await tradesFlow()
    for (const victims of [[engine], [consumer], [sidecar], [leader], [leader, engine, sidecar, consumer]]) {
      const programs = await Promise.all(victims.map((v) => (v === leader ? leader() : v)))
      for (const p of programs) await p.kill()
      for (const p of programs) p.start()
      await until('the engine has resumed', () => engine.output.includes('continuing'))
      await tradesFlow()
    }
  }

  // finish lets an endless engine come to an end. It returns the number of its last trade.
  async function finish(engine, sidecar) {
    const command = engine.command.slice(0, -1)
    await engine.kill()
    const reached = Number(/durable through (\d+)/.exec(await run(...command, '0'))[1])
    const last = reached + 10
    await run(...command, String(last))
    await until('the consumer has the last trade', () => consumed().at(-1).id === String(last))
    assert.equal(await sidecar.kill('SIGTERM'), 0, String(sidecar))
    return last
  }

  const startGo = (name) => new Program(bin('example-engine'), '-dir', `${dir}/${name}`, '-shards', shards, '-through', endless)
  const [go, feed] = [startGo('go'), startSidecar(address)]
  await killInTurn(go, feed)
  const spare = startGo('spare')
  await until('the spare engine waits', () => spare.output.includes('waiting'))
  await go.kill()
  await until('the spare engine has taken over', () => spare.output.includes('continuing'))
  const lastOfGo = await finish(spare, feed)
  await run(bin('exporter'), '--shards', shards, '--lake', lake, '--once') // SQL gets these trades from the lake, and the others live

  const lone = startSidecar(address, '--dir', `${dir}/first`)
  const engine = new Program(process.execPath, here('engine.mjs'), both, endless)
  await killInTurn(engine, lone)
  await assert.rejects(run(process.execPath, here('engine.mjs'), address, '0', 'other'), /another engine/)

  await lone.kill('SIGTERM')
  const pair = new Map([
    [address, startSidecar(address, '--dir', `${dir}/first`, '--partner', partner)],
    [partner, startSidecar(partner, '--dir', `${dir}/second`, '--partner', address)],
  ])
  const covered = await until('the standby is ready', async () => {
    const status = await statusOf(address)
    return status?.standbyReady && status
  })
  const [active, standby] = covered.role === 'active' ? [address, partner] : [partner, address]
  await tradesFlow()
  pair.get(active).process.kill('SIGSTOP') // like a dead machine, it closes no connection
  const taken = await until('the standby has taken over', async () => {
    const status = await statusOf(standby)
    return status?.role === 'active' && status
  })
  await until('the consumer gets later trades', () => consumed().length > Number(taken.sequence) + 100)
  await pair.get(active).kill()
  const last = await finish(engine, pair.get(standby))
  t.diagnostic(`${lastOfGo} trades from Go, ${last - lastOfGo} from Node.js`)

  const want = Array.from({ length: last }, (_, i) => `${i + 1},${i < lastOfGo ? 'ABC' : 'XYZ'},100.${String((i + 1) % 100).padStart(2, '0')}`)
  const withoutTrailingZeros = want.map((trade) => trade.replace(/\.00$|0$/, ''))
  assert.deepEqual(consumed().map(({ id, instrument, price }) => `${id},${instrument},${price}`), withoutTrailingZeros)
  const csv = await run(bin('countinghouse-sql'), '--lake', lake, '--shards', shards, '-o', 'csv', '-c', 'SELECT trade_id, instrument, price FROM trades ORDER BY global_seq')
  assert.deepEqual(csv.trim().split('\n').slice(1), want)
  assert.match(await run(bin('countinghouse'), 'verify', '--shards', shards, '--records'), /All is well/)
})

// A takeover seldom loses anything. Here the successor has a store of its own, so it lacks all that was answered.
test('the engine publishes again what its next sidecar lacks', { timeout: 300_000 }, async (t) => {
  const dir = temporaryDir(t)
  const [address] = await freeAddresses(1)
  const engine = new Program(process.execPath, here('engine.mjs'), address, endless)
  for (const name of ['first', 'second']) {
    const sidecar = new Program(bin('countinghouse'), 'sidecar', '--dir', `${dir}/${name}`, '--listen', address)
    await until(`the ${name} sidecar has trades`, async () => Number((await statusOf(address))?.sequence) > 10)
    await sidecar.kill()
  }
  assert.equal(engine.output.match(/continuing after 0\n/g).length, 2)
})
