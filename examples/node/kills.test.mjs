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

// Outgoing connections come from 127.0.0.1, so none takes one of these ports while its server is down.
async function freeAddresses(n) {
  const servers = Array.from({ length: n }, () => net.createServer().listen(0, '127.0.0.2'))
  await Promise.all(servers.map((s) => once(s, 'listening')))
  const addresses = servers.map((s) => `127.0.0.2:${s.address().port}`)
  await Promise.all(servers.map((s) => once(s.close(), 'close')))
  return addresses
}

test('every trade arrives once, while engines, sidecar, consumer and leaders are killed', { timeout: 300_000 }, async (t) => {
  const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'own-engine-'))
  t.after(async () => {
    await Promise.all([...running].map((p) => p.kill()))
    fs.rmSync(dir, { recursive: true })
  })
  const [shards, copy, lake] = ['shards.yaml', 'trades.jsonl', 'lake'].map((name) => path.join(dir, name))
  const [address, ...others] = await freeAddresses(4)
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

  const consumer = new Program(process.execPath, here('consumer.mjs'), address, copy)
  const consumed = () => fs.readFileSync(copy, { encoding: 'utf8', flag: 'a+' }).split('\n').slice(0, -1).flatMap((line) => JSON.parse(line).trades)
  const tradesFlow = async () => {
    const before = consumed().length
    await until('the consumer gets more trades', () => consumed().length >= before + 100)
  }

  // trade runs an engine without an end while programs are killed. It returns the number of the engine's last trade.
  async function trade(command, sidecarFlags) {
    const sidecar = new Program(bin('countinghouse'), 'sidecar', '--shards', shards, '--listen', address, ...sidecarFlags)
    const engine = new Program(...command, '1000000000')
    await tradesFlow()
    for (const victims of [[engine], [consumer], [sidecar], [leader], [leader, engine, sidecar, consumer]]) {
      const programs = await Promise.all(victims.map((v) => (v === leader ? leader() : v)))
      for (const p of programs) await p.kill()
      for (const p of programs) p.start()
      await until('the engine has resumed', () => engine.output.includes('continuing'))
      await tradesFlow()
    }
    await engine.kill()
    const reached = Number(/durable through (\d+)/.exec(await run(...command, '0'))[1])
    const last = reached + 10
    await run(...command, String(last))
    await until('the consumer has the last trade', () => consumed().at(-1).id === String(last))
    assert.equal(await sidecar.kill('SIGTERM'), 0, String(sidecar))
    return last
  }

  const lastOfGo = await trade([bin('example-engine'), '-dir', `${dir}/go`, '-shards', shards, '-through'], [])
  await run(bin('exporter'), '--shards', shards, '--lake', lake, '--once') // SQL gets these trades from the lake, and the others live
  const last = await trade([process.execPath, here('engine.mjs'), address], ['--dir', `${dir}/sidecar`])
  t.diagnostic(`${lastOfGo} trades from Go, ${last - lastOfGo} from Node.js`)

  const want = Array.from({ length: last }, (_, i) => `${i + 1},${i < lastOfGo ? 'ABC' : 'XYZ'},100.${String((i + 1) % 100).padStart(2, '0')}`)
  assert.deepEqual(consumed().map(({ id, instrument, price }) => `${id},${instrument},${price}`), want)
  const csv = await run(bin('countinghouse-sql'), '--lake', lake, '--shards', shards, '-o', 'csv', '-c', 'SELECT trade_id, instrument, price FROM trades ORDER BY global_seq')
  assert.deepEqual(csv.trim().split('\n').slice(1), want)
  assert.match(await run(bin('countinghouse'), 'verify', '--shards', shards, '--records'), /All is well/)
})
