import assert from 'node:assert/strict'

import { AcquireTimeoutError, ClosedError, InvalidArgumentError } from 'zkcoord'

import { eventually, scenario, TIMEOUT } from './support.js'

scenario('members join, update and leave', async ({ client }) => {
  const own = await client()
  const group = own.group('/group')
  const lists = group.watch()
  assert.deepEqual((await lists.next()).value, [])
  const membership = await group.join('web-1', Uint8Array.of(0, 255))
  {
    await using _ = membership
    const [member] = (await lists.next()).value!
    assert.deepEqual([member?.name, member?.data, member?.sessionId], ['web-1', Buffer.of(0, 255), own.sessionId])
    assert(Math.abs(member!.since.getTime() - Date.now()) < 300_000)
    assert.match(JSON.stringify(member), /"sessionId":"0x/)
    await membership.update('bereit ü')
    assert.equal(`${(await group.members())[0]?.data}`, 'bereit ü')
    assert.equal((await own.inspectAll('/'))[0]?.kind, 'group')
    await assert.rejects(group.join('web-1', '', { timeout: 0 }), AcquireTimeoutError)
  }
  await lists.return()
  assert.deepEqual([membership.name, membership.isJoined, await group.members()], ['web-1', false, []])
  await assert.rejects(membership.update(''), ClosedError)
})

scenario('a member learns that it was out', async ({ client, observer, chroot }) => {
  const membership = await (await client()).group('/group').join('web-1')
  const changes: boolean[] = []
  const unsubscribe = membership.onChange((isJoined) => changes.push(isJoined))
  await observer.delete(`${chroot}/group/web-1`)
  await eventually(() => changes.length === 3, 'it has joined again')
  assert.deepEqual([changes, membership.rejoins], [[true, false, true], 1])
  unsubscribe()
})

scenario('an aborted join does not take the name later', async ({ client }) => {
  const [first, second] = [(await client()).group('/group'), (await client()).group('/group')]
  const membership = await first.join('web-1')
  await assert.rejects(second.join('web-1', 'aborted', { signal: AbortSignal.timeout(50) }), { name: 'TimeoutError' })
  await membership.leave()
  await second.join('web-1', 'next', { timeout: TIMEOUT })
  assert.equal(`${(await first.members())[0]?.data}`, 'next')
})

scenario('bad arguments of a group are named', async ({ client }) => {
  const own = await client()
  assert.throws(() => own.group('group'), InvalidArgumentError)
  await assert.rejects(own.group('/group').join('a/b'), /name .a\/b./)
  await assert.rejects(
    own.group('/group').join('a', { timeout: 5 } as never),
    /data .* must be a string or a Uint8Array/,
  )
})
