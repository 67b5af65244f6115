// Preloaded into each thread of an agent, it counts that thread's steps. The agent has no part in
// this, so it pays nothing otherwise, and any release can be measured. A connection to the thread's
// socket in $COST_COUNTERS gets the counts since the last one, by "kind: thread: detail".
const { createServer, Socket } = require('node:net');
const { DatabaseSync, StatementSync } = require('node:sqlite');
const { isMainThread, MessagePort, threadName } = require('node:worker_threads');

const thread = isMainThread ? 'main' : threadName;
let counts = {};

function count(kind, detail) {
  const step = `${kind}: ${thread}: ${detail}`;
  counts[step] = (counts[step] ?? 0) + 1;
}

function before(prototype, method, listener) {
  const usual = prototype[method];
  prototype[method] = function (...args) {
    listener(this, args[0]);
    return usual.apply(this, args);
  };
}

const databases = new WeakMap();
const changed = new WeakSet();
const { prepare } = DatabaseSync.prototype;
DatabaseSync.prototype.prepare = function (...args) {
  const statement = prepare.apply(this, args);
  databases.set(statement, this);
  return statement;
};

/** A transaction that has only read makes no commit. */
function countSql(database, sql) {
  count('statements', sql.replace(/\s+/g, ' ').slice(0, 120));
  if (/^\s*(INSERT|UPDATE|DELETE|REPLACE)/.test(sql)) {
    count('changes', 'all');
    changed.add(database);
  }
  const ends = sql === 'COMMIT' || !database.isTransaction;
  if (ends && changed.delete(database)) count('commits', 'all');
}

before(DatabaseSync.prototype, 'exec', countSql);
for (const method of ['run', 'get', 'all', 'iterate'])
  before(StatementSync.prototype, method, (one) => countSql(databases.get(one), one.sourceSQL));

before(MessagePort.prototype, 'postMessage', (_port, message) => {
  const { method = 'answer', args } = message?.[0] ?? {};
  count('messages', method === 'query' ? args[0].name : method);
});

// Each write to a connection of the mesh is one Noise frame.
before(Socket.prototype, '_writeGeneric', (socket) => {
  if (socket.remotePort === undefined || socket.parser) return;
  count('frames', socket.encrypted ? 'blocks' : 'mesh');
});

for (const name of ['setTimeout', 'setInterval']) {
  const counting = (task) =>
    function (...args) {
      count('timers', task.name);
      return task.apply(this, args);
    };
  globalThis[name] = new Proxy(globalThis[name], {
    apply: (usual, _, [task, ...rest]) => usual(counting(task), ...rest),
  });
}

createServer((socket) => {
  socket.end(JSON.stringify(counts));
  counts = {};
})
  .listen(`${process.env.COST_COUNTERS}/${crypto.randomUUID()}.socket`)
  .unref();
