// Drives the page of countinghouse up in a real browser. `make browser` runs it. The tests share one directory, in this order.
// The README's picture, docs/start/up.png, is up-readme.png after pngquant.
import assert from 'node:assert/strict'
import { execFile, execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { tmpdir } from 'node:os'
import { createInterface } from 'node:readline'
import { after, afterEach, before, test } from 'node:test'
import { promisify } from 'node:util'
import { launch, pictures } from './browser.mjs'

const root = mkdtempSync(`${tmpdir()}/up-page-`), errors = [], called = new Set()
let browser, page, up, address = '127.0.0.1:0'

async function start(dir, ...flags) {
  const listen = ['--listen', '127.0.0.1:0', '--http-listen', address, '--pg-listen', '127.0.0.1:0']
  up = spawn('../../../bin/countinghouse', ['up', '-o', 'json', '--dir', `${root}/${dir}`, ...listen, ...flags], { stdio: ['ignore', 'pipe', 'inherit'] })
  for await (const line of createInterface(up.stdout)) return address = JSON.parse(line).http
  throw new Error('up has ended')
}

async function stop(signal = 'SIGKILL') {
  if (!up || up.exitCode !== null || up.signalCode !== null) return
  up.kill(signal)
  await once(up, 'exit')
}

before(async () => {
  [browser] = await Promise.all([launch('--disable-lcd-text', '--host-resolver-rules=MAP rebound.test 127.0.0.1'), start('first')])
  page = await browser.newPage({ viewport: { width: 1280, height: 800 } })
  page.setDefaultTimeout(90_000)
  page.on('pageerror', e => errors.push(String(e)))
  page.on('console', m => /Content.Security.Policy/.test(m.text()) && errors.push(m.text()))
  page.on('request', r => r.resourceType() === 'fetch' && called.add(new URL(r.url()).pathname))
}, { timeout: 120_000 })

afterEach(() => assert.deepEqual(errors.splice(0), []))

after(async () => {
  await browser?.close()
  await stop()
  rmSync(root, { recursive: true, maxRetries: 10 })
}, { timeout: 60_000 })

const shows = (selector, hasText) => page.locator(selector, { hasText }).first().waitFor()
const sql = async (body, query = '') => (await fetch(`http://${address}/v1/sql${query}`, { method: 'POST', body })).json()

async function picture(name, fullPage = true) {
  await page.evaluate(() => scrollTo(0, 0))
  await page.screenshot({ path: `${pictures}/up-${name}.png`, fullPage })
}

async function ask(statement) {
  await page.fill('#sql textarea', statement)
  await page.click('#run')
}

async function publish(engine, transactions) {
  const { sequence } = await (await fetch(`http://${address}/v1/status?engine=${engine}`)).json()
  const body = JSON.stringify({ engine, durable: true, transactions: transactions.map((t, i) => ({ sequence: Number(sequence) + 1 + i, ...t })) })
  const answer = await fetch(`http://${address}/v1/publish`, { method: 'POST', headers: { 'Content-Type': 'application/json' }, body })
  assert.equal(answer.status, 200, await answer.text())
}

let seed = 7, lastID = 0
const random = () => (seed = seed * 48271 % 2147483647) / 2147483647
const pick = all => all[Math.floor(random() * all.length)]
const prices = { 'BTC-USD': 64000, 'ETH-USD': 3100, 'BTC-PERP': 64050 }, desks = ['alder', 'birch', 'cedar', 'maple', 'rowan']

function trade(instrument, ms = Date.now()) {
  prices[instrument] *= 1 + (random() - 0.495) / 2000
  const [taker, maker] = desks.toSpliced(Math.floor(random() * 3), 1).slice(pick([0, 1, 2]))
  return { time: `${Math.floor(ms)}000000`, events: [{ instrument, fields: { tier: pick(['vip', 'retail', 'retail']) }, trade: {
    tradeId: ++lastID, price: prices[instrument].toFixed(2), quantity: (0.001 + random() ** 4).toFixed(3), takerSide: pick(['buy', 'sell']),
    takerAccountText: taker, makerAccountText: maker, takerFee: '0.25', takerFeeAsset: 'USDT',
  } }] }
}

async function fitsAPhone(name, check = async () => {}) {
  await page.setViewportSize({ width: 400, height: 800 })
  const mustFit = 'html, section, #depth, #account, #tape td, #tape button, #plot th, #plot td'
  const tooWide = await page.$$eval(mustFit, all => all.filter(e => e.scrollWidth > e.clientWidth).map(e => e.id || e.textContent))
  await check()
  await picture(name)
  await page.setViewportSize({ width: 1280, height: 800 })
  assert.deepEqual(tooWide, [])
}

test('an empty store shows a command that publishes the first trade', async () => {
  await page.goto(`http://${address}/`)
  await shows('#verdict', 'All is well')
  await shows('#disk', /free of/)
  await shows('#tables summary', 'Both sides of each trade')
  await picture('empty')
  await fitsAPhone('empty-phone')
  execFileSync('sh', ['-c', await page.textContent('#first pre') + ' -sSf --noproxy "*"'])
  await shows('#tape tbody tr', /DEMObuy100.251.5desk-1 ← – · tier: vip/)
  await shows('#chart .answer', 'close 100.25')
  assert.ok(await page.isHidden('#first'))
})

test("a venue's texts stay text", async () => {
  const evil = '<script>hacked=1</script><img src=x onerror=hacked=1>', instrument = `'",${evil}`
  await publish('example', [{ events: [{ instrument, fields: { [evil]: evil }, trade: { tradeText: '=1+1', price: '999999.000000000001', quantity: '2', takerSide: 'sell', takerAccountText: evil } }] }])
  await shows('#tape tbody tr', `${instrument}sell999,999.0000000000012– ← ${evil} · ${evil}: ${evil}`)
  await page.click('#tape tbody button')
  await shows('#chart .answer', 'close 999,999.000000000001')
  for (const time of ['', 'time,']) { // as bars and as lines
    await ask(`select ${time} instrument, taker_account as "${evil}", fields, trade_id, price from trades order by global_seq`)
    await shows('#rows', `${instrument}${evil}{`)
    await page.click('#aschart')
    await shows('#plot', instrument)
    await page.click('#astable')
  }
  const [download] = await Promise.all([page.waitForEvent('download'), page.click('#save')])
  assert.match(readFileSync(await download.path(), 'utf8'), /,'=1\+1,999999\.000000000001\n$/)
  await ask(`select error('${evil}')`)
  await shows('#failure', evil)
  assert.equal(await page.locator('main script, main img').count(), 0)
  assert.equal(await page.evaluate(() => window.hacked), undefined)
})

test('a bust shows on the tape, and takes its trade out of the candles and of public', async () => {
  const kept = { tradeText: 'kept', price: '7.5', quantity: '1' }, wrong = { tradeText: 'wrong', price: '75', quantity: '1' }
  await publish('example', [{ trade: kept }, { trade: wrong }, { bust: wrong }].map(event => ({ events: [{ instrument: 'OOPS', ...event }] })))
  await shows('#tape tbody tr:first-child', /OOPSbust75.*undoes an earlier trade/)
  await page.click('#tape tbody button')
  await shows('#chart .answer', 'high 7.5 · low 7.5 · close 7.5')
  await shows('#tape tbody tr.undone', /OOPSbusted75/)
  const ids = async (column, table) => (await sql(`select ${column} from ${table} where instrument = 'OOPS' order by global_seq`)).rows.flat()
  assert.deepEqual([await ids('trade_id', 'trades'), await ids('trade_id', 'busts'), await ids('trade_text', 'stored.trades')], [['kept'], ['wrong'], ['kept', 'wrong']])

  await publish('example', [{ events: [{ instrument: 'OOPS', bust: kept }] }])
  await shows('#chart .answer', 'It has no trades that stand.')
})

test('it shows depth, open orders and fills, and whole names and numbers on a phone', async () => {
  const instrument = 'SHIB/USDT:USDT-PERPETUAL', order = (orderText, side, price) => ({ instrument, order: { orderText, accountText: 'alice', side, price, quantity: '900000000' } })
  const fill = { tradeText: 'big', price: '0.00001234', quantity: '813000000', takerSide: 'sell', makerOrderText: 'bid', makerAccountText: 'alice', makerFee: '1.5', makerFeeAsset: 'USDT' }
  await publish('example', [{ events: [order('bid', 'buy', '0.00001234'), order('ask', 'sell', '0.00001236'), { instrument, trade: fill }] }])
  await page.click(`#tape button:text-is("${instrument}")`)
  await page.click('#present summary')
  await page.fill('#account input', 'alice')
  await shows('#depth tbody', 'sell0.00001236900,000,0001buy0.0000123487,000,0001')
  await shows('#open-orders', /sell0.00001236900,000,000open.*buy0.0000123487,000,000open/)
  await shows('#fills', 'buy0.00001234813,000,0001.5 USDT')
  await picture('present')
  assert.ok(await page.$eval('#tape', e => e.scrollWidth <= e.clientWidth))
  await fitsAPhone('present-phone')
  await page.click('#present summary')
})

test('a statement survives a reload and an example, and a link does not run it', async () => {
  const mine = 'select 12.50::numeric(38, 24) as price from trades limit 100', box = page.locator('#sql textarea')
  await ask(mine)
  await shows('#rows td', /^12.5$/)
  await page.click('#periods :text-is("1h")')
  await page.reload()
  await shows('#periods [aria-pressed=true]', '1h')
  await shows('#tables summary', 'Both sides of each trade')
  assert.equal(await page.inputValue('#chart select'), 'main/SHIB/USDT:USDT-PERPETUAL')
  assert.deepEqual([await box.inputValue(), await page.textContent('#sql .answer')], [mine, ''])

  await page.click('#examples :text("Turnover")')
  await box.press('ControlOrMeta+z')
  assert.equal(await box.inputValue(), mine)
  await box.fill('select')
  await page.selectOption('#earlier', mine)
  assert.equal(await box.inputValue(), mine)

  await page.click('#tables summary:has(b:text-is("fills"))')
  for (const name of ['account', 'fee']) await page.click(`#tables details[open] button:text-is("${name}")`)
  assert.equal(await box.inputValue(), `${mine} account fee`)
})

// inked reports whether the chart has a line's colour at a part of its width.
const inked = share => page.$eval('#plot canvas', (canvas, share) => {
  const { data } = canvas.getContext('2d').getImageData(Math.round(canvas.width * share), 0, 1, canvas.height)
  return data.some((blue, i) => i % 4 === 2 && blue - data[i - 2] > 100)
}, share)

test('a chart has gaps, the largest lines, a line for each group, and values', async () => {
  const draws = async (sql, text) => {
    await ask(sql)
    await shows('#sql .answer', /rows in/)
    await page.click('#aschart')
    await shows('#plot', text)
  }
  const hour = n => `timestamp '2026-01-01' + ${n} * interval 1 hour as hour`
  await draws(`select ${hour('h')}, 1200000 + h as turnover from (values (0), (1), (2), (23), (24)) t(h)`, 'hour 2026-01-02 00:00:00● turnover 1,200,024')
  assert.deepEqual([await inked(0.5), await inked(0.975)], [false, true])
  assert.doesNotMatch(await page.textContent('#plot'), /UTC/)
  await page.press('#plot canvas', 'ArrowLeft')
  await shows('#plot', 'hour 2026-01-01 23:00:00● turnover 1,200,023')
  await page.hover('#plot canvas', { position: { x: 1, y: 50 } })
  await shows('#plot', 'turnover 1,200,000')
  await picture('gap')

  await draws(`select ${hour('h')}, 'I' || chr((65 + i)::int) as instrument, pow(2, i) + h as turnover from range(3) a(h), range(12) b(i) order by 2`, /● IL 2050.*8 largest of 12/)
  await draws(`select ${hour('h')}, side, instrument, h + 1 as turnover from range(9) a(h), (values ('buy'), ('sell')) b(side), (values ('A'), ('B')) c(instrument)`, 'sell · B 9')
  assert.equal(await page.locator('#plot [role=status] span').count(), 5)
  for (const name of ['account', 'who']) {
    await draws(`select ${hour('h')}, ${name}, h * 1.5 + ${name} - 1000 as turnover from range(3) a(h), range(1001, 1003) b(${name})`, /● 1002 5.*● 1001 4/)
  }
  await fitsAPhone('lines-phone')
  await draws(`select ${hour('h')}, 1001 + h as who, h * 1.5 as turnover from range(3) a(h)`, '● turnover 3')
  await draws(`select ${hour('h // 2')}, h * 1.5 as price from range(6) a(h)`, 'drawn as dots')

  await draws("select 'I' || i as instrument, i * 1.5 as turnover, null::text as note from range(120) t(i)", /^turnoverI70105.*I119178.5Only the 50 largest of 120/)
  await draws("select name, 813000000 / n as turnover from (values ('SHIB/USDT:USDT-PERPETUAL', 1), ('SHIB/USDT:USDC-PERPETUAL', 2)) t(name, n)", 'USDC')
  await picture('bars')
  await fitsAPhone('bars-phone', async () => assert.ok((await page.locator('#plot td div').first().boundingBox()).width > 300))
  await page.click('#astable')
})

test('SQL is exact, only reads, says when rows are missing, and can be cancelled', async () => {
  assert.deepEqual((await sql('{"sql": "select 9223372036854775807, $1::numeric, null", "parameters": [0.10000000000000000001]}')).rows, [['9223372036854775807', '0.10000000000000000001', null]])
  assert.deepEqual((await sql('select to_timestamp(0)', '?timeZone=Asia/Shanghai')).rows, [['1970-01-01 08:00:00+08']])
  assert.match((await sql('delete from trades')).message, /only read/)
  await ask('select array[1.5, 100]::numeric(38, 12)[]')
  await shows('#rows', '{1.5,100}')
  await ask('from range(1500)')
  await shows('#cut', 'Only the first 1,000 rows')
  await page.route('**/v1/sql?format=csv', () => {}, { times: 1 }) // it never answers
  await page.click('#save')
  await page.click('#cancel')
  await shows('#sql .answer', 'Cancelled.')
  await shows('#cut', 'Only the first 1,000 rows')

  await ask("select range, repeat('豆', 50) || chr(10) as name from range(120000)")
  await shows('#rows', '豆')
  const [download] = await Promise.all([page.waitForEvent('download'), page.click('#save')])
  await shows('#sql .answer', 'Saved 120,000 rows.')
  const saved = readFileSync(await download.path())
  assert.ok(saved.length > 16 << 20)
  assert.ok(saved.toString().startsWith('\ufeffrange,name\n0,"豆') && saved.toString().endsWith(`119999,"${'豆'.repeat(50)}\n"\n`))

  const isRunning = async () => (await sql("from pg_stat_activity where state = 'active' and query like 'select sum(hash%'")).rows.length > 0
  await ask('select sum(hash(range)) from range(1000000000000)')
  while (!await isRunning());
  await page.click('#cancel')
  await shows('#sql .answer', 'Cancelled.')
  while (await isRunning());

  await page.fill('aside input', 'rebate')
  await shows('#tables details[open] div', 'A rebate is negative.')
  await page.fill('aside input', '')
})

test("it opens on an import's whole year, moves through it, and follows a replacement and an undo", async () => {
  const day = 86_400_000, file = `${root}/year.csv`
  const importing = (...flags) => promisify(execFile)('../../../bin/countinghouse', ['import', '--dir', `${root}/first`, ...flags])
  const write = add => writeFileSync(file, 'time,instrument,trade_id,price,quantity,taker_side\n' + Array.from({ length: 4 * 365 }, (_, i) =>
    `${new Date(Date.UTC(2025, 0) + i * day / 4).toISOString()},PAST,${i + 1},${add + Math.round(1000 + i / 2 + 60 * Math.sin(i / 9))},1,buy\n`).join(''))
  write(0)
  await importing(file)
  await page.goto('about:blank')
  await page.goto(`http://${address}/#instrument=history/PAST`)
  await shows('#periods [aria-pressed=true]', '1w')
  await shows('#chart .answer', '2025-12-29')
  await picture('year')
  await fitsAPhone('year-phone')
  await page.click('#periods :text-is("1mo")')
  await shows('#chart .answer', /^2025-12 · .*quantity\s124$/)

  await page.click('#periods :text-is("1h")')
  await shows('#chart .answer', '2025-12-31 18:00')
  await page.press('#chart canvas', 'Home')
  await shows('#chart .answer', '2025-01-')
  await page.hover('#chart canvas', { position: { x: 10, y: 50 } })
  await shows('#chart .answer', '2025-01-01')
  await page.click('#periods :text-is("1d")')
  await page.click('#newest')
  await shows('#chart .answer', '2025-12-31')
  await page.dragAndDrop('#chart canvas', '#chart canvas', { sourcePosition: { x: 10, y: 50 }, targetPosition: { x: 490, y: 50 } })
  await page.mouse.move(0, 0)
  await shows('#chart .answer', '2025-11-01')
  await page.press('#chart canvas', 'ArrowLeft')
  await shows('#chart .answer', '2025-10-31')
  await page.press('#chart canvas', 'End')

  const shown = () => page.locator('#tape tbody tr', { hasText: 'PAST' }).allTextContents()
  await shows('#tape', 'PAST')
  write(5000)
  await importing('--replace', file)
  await shows('#chart .answer', 'close 6,')
  await shows('#tape', 'PASTbuy6,')
  assert.deepEqual((await shown()).filter(row => !row.includes('buy6,')), [])
  await importing('--undo', file)
  await page.locator('#tape tbody tr', { hasText: 'PAST' }).first().waitFor({ state: 'detached' })
  await page.locator('#chart .answer', { hasText: 'close 6,' }).waitFor({ state: 'detached' })
})

test("an engine's candles go on from its venue's imported past, until that is taken back", async () => {
  const file = `${root}/demo.csv`
  writeFileSync(file, 'time,instrument,trade_id,price,quantity,taker_side\n2024-03-05T10:00:00Z,DEMO,900001,77.5,1,buy\n')
  await promisify(execFile)('../../../bin/countinghouse', ['import', '--dir', `${root}/first`, '--own-venue', file])
  while ((await sql("from trades where instrument = 'DEMO' and price = 77.5")).rows?.length !== 1);
  await page.goto(`http://${address}/#instrument=main/DEMO&period=1d`)
  await shows('#chart .answer', 'close 100.25')
  await shows('#chart .answer', 'the candle before is of 2024-03-05')
  await page.press('#chart canvas', 'ArrowLeft')
  await shows('#chart .answer', '2024-03-05 · open 77.5')
  await shows('#tape', 'DEMObuy77.5')
  await page.locator('#chart option[value="history/DEMO"]').waitFor({ state: 'detached' })
  await picture('pause')

  await promisify(execFile)('../../../bin/countinghouse', ['import', '--dir', `${root}/first`, '--undo', file])
  await page.locator('#chart .answer', { hasText: '2024-03-05' }).waitFor({ state: 'detached' })
})

test('it calls only described routes, no page publishes, and other sites read nothing', async t => {
  const document = await (await fetch(`http://${address}/openapi.yaml`)).text()
  assert.deepEqual([...called].filter(path => !document.includes(`\n    ${path}:\n`)), [])
  const list = () => fetch('v1/list', { method: 'POST', headers: { 'Content-Type': 'application/json' }, body: '{}' }).then(r => r.status)
  assert.equal(await page.evaluate(list), 403)

  const site = createServer((_, answer) => answer.setHeader('Content-Type', 'text/html').end(
    `<form method=post enctype=text/plain action=http://${address}/v1/sql><input name="select 1" value=1><button>go</button></form><iframe src=http://${address}/></iframe><a href=http://${address}/>link</a>`))
  t.after(() => site.close().closeAllConnections())
  await once(site.listen(0, '127.0.0.1'), 'listening')
  const other = await browser.newPage(), home = `http://127.0.0.1:${site.address().port}/`
  const statusOf = async (path, act) => (await Promise.all([other.waitForResponse(`http://${address}${path}`), act()]))[0].status()
  await other.goto(home)
  assert.equal(await other.frames()[1].locator('#verdict').count(), 0)
  assert.equal(await statusOf('/v1/sql', () => other.click('button')), 403)
  await other.goto(home)
  assert.equal(await statusOf('/', () => other.click('a')), 200)
  assert.equal((await other.goto(`http://rebound.test:${address.split(':')[1]}/v1/overview`)).status(), 403)
  await other.close()
})

test('it says when it has lost the server', async () => {
  await ask('select 4711')
  await shows('#rows', '4711')
  await stop()
  await shows('#lost', 'The server does not answer. What you see is from')
  await shows('#verdict', 'No connection')
  await picture('lost')
})

test('it keeps up with two busy engines, and each example runs', async () => {
  await start('venue', '--engine', 'spot', '--engine', 'futures')
  await shows('#engines', /spot.*futures/) // the page comes back by itself
  await shows('#sql .answer', 'from before the server was away')
  assert.equal(await page.locator('#chart option, #tape tbody tr').count(), 0)
  assert.doesNotMatch(await page.textContent('#chart .answer'), /close/)
  const now = Date.now(), past = n => Array.from({ length: n }, (_, i) => now - (n - i) * 6e6 / n)
  await publish('futures', past(1000).map(ms => trade('BTC-PERP', ms - 60_000)))
  await publish('spot', past(3000).map((ms, i) => trade(i % 3 === 0 ? 'ETH-USD' : 'BTC-USD', ms)))
  await shows('#tape', 'ETH-USD')
  await page.selectOption('#chart select', 'spot/BTC-USD')
  await page.click('#periods :text-is("1m")')
  await shows('#chart .answer', `close ${Math.floor(prices['BTC-USD'] / 1000)},`)
  for (const example of await page.locator('#examples button').all()) {
    await example.click()
    await shows('#sql .answer', /^[1-9][\d,]* rows in/)
  }
  await page.click('#examples :text("Trades a minute")')
  await page.click('#aschart')
  await shows('#plot', 'ETH-USD')
  await picture('lines')
  await page.click('#examples :text("Turnover")')
  await shows('#plot th', 'BTC-USD')

  let isTrading = true
  const trading = Promise.all([['spot', 'BTC-USD', 'ETH-USD'], ['futures', 'BTC-PERP']].map(async ([engine, ...instruments]) => {
    while (isTrading) await publish(engine, Array.from({ length: 4 }, () => trade(pick(instruments))))
  }))
  await shows('#engines section:first-child dl div:nth-child(2) dd', /^[1-9]/)
  await shows('#tape', 'BTC-PERP')
  await picture('readme', false)
  await page.emulateMedia({ colorScheme: 'dark' })
  await fitsAPhone('phone')
  await page.emulateMedia({ colorScheme: 'light' })
  isTrading = false
  await trading

  const burst = Array.from({ length: 3000 }, () => trade('ETH-USD')), last = trade('BTC-USD'), notes = Array(3000).fill({ other: { kind: 'note' } })
  last.events[0].trade.price = '12345.67'
  await publish('spot', [...burst, last, { events: notes }]) // it is far from both ends
  await shows('#tape tbody tr:first-child', '12,345.67')
})

test('it works beside an engine that is down, and shows a failing backup', async () => {
  await stop('SIGINT')
  renameSync(`${root}/venue/futures`, `${root}/away`)
  await start('venue')
  await page.reload()
  await shows('#problems', 'Engine futures is down')
  await shows('#tape tbody tr:first-child', '12,345.67')
  await shows('#chart .answer', 'close 12,345.67')
  await page.check('#skip input')
  await ask('select count(*) from trades')
  await shows('#sql .answer', 'without futures')

  // The feed lacks trimmed records only once the journal has dropped them too.
  await page.route('**/v1/feed?*', route => route.fulfill({ status: 410, json: { code: 11, message: 'trimmed' } }), { times: 1 })
  await page.reload()
  await shows('#tape tbody tr:first-child', '12,345.67')
  assert.equal(await page.textContent('#tape .answer'), '')

  // Storage takes 10 s to report a failing exporter, and the tests of package up cover what is missing.
  const overview = await (await fetch(`http://${address}/v1/overview`)).json(), problem = 'export: no space left on device'
  Object.assign(overview.clusters[0].status.backup, { problem, lagRecords: '1200' })
  await page.route('**/v1/overview', route => route.fulfill({ json: { ...overview, hasSql: false, problems: [...overview.problems, problem] } }))
  await page.reload()
  await shows('#verdict', '2 problems')
  await shows('#engines dd.bad', '1,200 records behind')
  await shows('#tape tbody tr:first-child', '12,345.67')
  await shows('#chart .answer', 'Candles need SQL')
  await picture('trouble')
})
