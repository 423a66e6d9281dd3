// A correct server that follows docs/course/protocol.md, and reports its lines in the easy way: one
// after each action. The tests edit mistakes into it.

import {createInterface} from 'node:readline'

class Server {
  constructor({Server: id, Peers, State}) {
    Object.assign(this, {id, peers: Peers, s: State, votes: new Set(), round: 0, rounds: {}, reads: [], actions: []})
  }

  act(action) {
    this.actions.push(structuredClone(action))
    this.report(new Error(), 3)
  }

  report(error, depth) {
    if (!process.env.BALSA_LINES) return
    const Line = Number(error.stack.split('\n')[depth].match(/:(\d+):\d+/)[1])
    this.actions.push({Do: 'Line', File: 'server.mjs', Line})
  }

  send(To, Type, fields) { this.act({Do: 'Send', To, Message: {Type, Term: this.s.CurrentTerm, ...fields}}) }
  save() { this.act({Do: 'Save', CurrentTerm: this.s.CurrentTerm, VotedFor: this.s.VotedFor, Log: this.s.Log}) }
  resetTimer() { this.act({Do: 'ResetElectionTimer'}) }
  answer(ID, Index) { this.act({Do: 'AnswerRead', ID, Index}) }

  entryID(Index) { return {Index, Term: this.s.Log[Index].Term} }
  last() { return this.entryID(this.s.Log.length - 1) }
  majority(agrees) { return 2 * (1 + this.peers.filter(agrees).length) > this.peers.length + 1 }

  New() {}

  ElectionTimeout() {
    Object.assign(this.s, {CurrentTerm: this.s.CurrentTerm + 1, Role: 'candidate', VotedFor: this.id})
    this.votes.clear()
    this.save()
    for (const p of this.peers) this.send(p, 'RequestVote', {LastLog: this.last()})
  }

  HeartbeatTimeout() {
    for (const p of this.peers) this.replicate(p)
  }

  replicate(p) {
    const s = this.s, next = s.NextIndex[p]
    this.send(p, 'AppendEntries', {Prev: this.entryID(next - 1), Entries: s.Log.slice(next), LeaderCommit: s.CommitIndex, Round: this.round})
  }

  Propose({Command}) { this.append('command', Command) }

  append(Kind, Data) {
    this.s.Log.push({Index: this.s.Log.length, Term: this.s.CurrentTerm, Kind, Data})
    this.save()
    this.HeartbeatTimeout()
  }

  Read({ID}) {
    this.reads.push({ID, round: ++this.round})
    this.HeartbeatTimeout()
  }

  Receive({Message: m}) {
    if (m.Term > this.s.CurrentTerm) {
      Object.assign(this.s, {CurrentTerm: m.Term, Role: 'follower', VotedFor: null})
      this.save()
    }
    if (m.Term === this.s.CurrentTerm) this[m.Type](m, this.s)
  }

  RequestVote(m, s) {
    const upToDate = (m.LastLog.Term - this.last().Term || m.LastLog.Index - this.last().Index) >= 0
    const Granted = upToDate && (s.VotedFor ?? m.From) === m.From
    if (Granted) {
      s.VotedFor = m.From
      this.save()
      this.resetTimer()
    }
    this.send(m.From, 'RequestVoteReply', {Granted})
  }

  RequestVoteReply(m, s) {
    if (s.Role !== 'candidate' || !m.Granted) return
    this.votes.add(m.From)
    if (!this.majority(p => this.votes.has(p))) return
    s.Role = 'leader'
    Object.assign(this, {rounds: {}, reads: []})
    for (const p of this.peers) [s.NextIndex[p], s.MatchIndex[p]] = [s.Log.length, 0]
    this.append('no-op', '')
  }

  AppendEntries(m, s) {
    s.Role = 'follower'
    this.resetTimer()
    if (s.Log[m.Prev.Index]?.Term !== m.Prev.Term) {
      this.send(m.From, 'AppendEntriesReply', {RejectedPrev: m.Prev.Index, Round: m.Round})
      return
    }
    for (const e of m.Entries) {
      if (s.Log[e.Index]?.Term !== e.Term) s.Log.splice(e.Index, Infinity, e)
    }
    this.save()
    const end = m.Prev.Index + m.Entries.length
    s.CommitIndex = Math.max(s.CommitIndex, Math.min(m.LeaderCommit, end))
    this.send(m.From, 'AppendEntriesReply', {Success: true, MatchIndex: end, Round: m.Round})
  }

  AppendEntriesReply(m, s) {
    if (s.Role !== 'leader') return
    this.rounds[m.From] = Math.max(this.rounds[m.From] ?? 0, m.Round)
    if (m.Success) {
      s.MatchIndex[m.From] = Math.max(s.MatchIndex[m.From], m.MatchIndex)
      s.NextIndex[m.From] = s.MatchIndex[m.From] + 1
    } else if (m.RejectedPrev === s.NextIndex[m.From] - 1 && m.RejectedPrev > s.MatchIndex[m.From]) {
      s.NextIndex[m.From] = m.RejectedPrev
      this.replicate(m.From)
    }
    for (let n = s.CommitIndex + 1; n < s.Log.length; n++) {
      if (s.Log[n].Term === s.CurrentTerm && this.majority(p => s.MatchIndex[p] >= n)) s.CommitIndex = n
    }
    if (s.Log[s.CommitIndex].Term !== s.CurrentTerm) return
    while (this.reads.length && this.majority(p => this.rounds[p] >= this.reads[0].round)) {
      this.answer(this.reads.shift().ID, s.CommitIndex)
    }
  }
}

const servers = {}
console.log('{"Protocol":1}')
for await (const line of createInterface({input: process.stdin})) {
  const request = JSON.parse(line)
  if (request.Call === 'New') servers[request.Server] = new Server(request)
  const server = servers[request.Server]
  const answer = {Number: request.Number, Actions: server.actions = [], State: server.s}
  try {
    server[request.Call](request)
  } catch (error) {
    answer.Panic = String(error)
    server.report(error, 1)
  }
  console.log(JSON.stringify(answer))
}
