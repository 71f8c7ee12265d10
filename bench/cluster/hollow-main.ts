/** A process of hollow nodes. Join, agent and gRPC client are those of swarmd; runtime, disk and data plane are fakes. */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import tls from "node:tls";
import { selfCaller, tlsInfoOf } from "../../ca/identity.ts";
import { joinCluster } from "../../ca/join.ts";
import { every, sleep, systemClock as clock } from "../../lib/clock.ts";
import { silentLog } from "../../lib/log.ts";
import { systemRandom as random } from "../../lib/random.ts";
import { NodeAvailability } from "../../proto/generated.ts";
import { nodeConnector } from "../../proto/node-stream/client.ts";
import { NodeTls } from "../../proto/node-tls.ts";
import { FakeDataPlane } from "../../test/fakes/data-plane.ts";
import { FakeRuntime } from "../../test/fakes/runtime.ts";
import type { TaskStore } from "../../worker/agent/task-store.ts";
import { Worker } from "../../worker/worker.ts";
import { inTurn } from "./handshake-turns.ts";
import type { HollowCounts, JoinOrder } from "./protocol.ts";

const JOINS_AT_ONCE = 16;
const REPORT_PERIOD_MS = 100;
/** A task takes as long to start as a small container does, so its node sees the intermediate states. */
const START_MS = 200;

/** Every step of a task waits for a write. The limit keeps rounds of the shared event loop short, so that pings are answered. */
const WRITES_PER_ROUND = 50;

const counts: HollowCounts = { nodes: 0, connected: 0, sessions: 0, started: 0, stopped: 0 };

const writes: (() => void)[] = [];

function finishWrites(): void {
  for (const finish of writes.splice(0, WRITES_PER_ROUND)) finish();
  if (writes.length > 0) setImmediate(finishWrites);
}

const NO_DISK: TaskStore = {
  load: () => Promise.resolve({ assigned: [], unassigned: [] }),
  save: () =>
    new Promise((resolve) => {
      if (writes.push(resolve) === 1) setImmediate(finishWrites);
    }),
  close: () => Promise.resolve(),
};

/** A real node loads its key for each connection on a CPU of its own. Here that would delay all the others. */
function keepSecureContexts(): void {
  const contexts = new Map<string, tls.SecureContext>();
  const { createSecureContext } = tls;
  tls.createSecureContext = (options = {}) => {
    const key = [options.cert, options.ca].map(String).join();
    const context = contexts.get(key) ?? createSecureContext(options);
    contexts.set(key, context);
    return context;
  };
}

/** The same for the manager's certificate, which Node converts to an object in each handshake. */
function keepPeerCertificates(): void {
  const known = new Map<string, tls.PeerCertificate>();
  const getPeerCertificate = Reflect.get(tls.TLSSocket.prototype, "getPeerCertificate");
  Object.assign(tls.TLSSocket.prototype, {
    getPeerCertificate(this: tls.TLSSocket, isDetailed?: boolean): tls.PeerCertificate {
      const key = `${this.remotePort} ${isDetailed}`;
      const certificate = known.get(key) ?? getPeerCertificate.call(this, isDetailed);
      known.set(key, certificate);
      return certificate;
    },
  });
}

function countingRuntime(): FakeRuntime {
  const runtime = new FakeRuntime();
  runtime.hook = (step, _taskId, signal) => {
    runtime.steps.length = runtime.graces.length = 0;
    return step === "start" ? sleep(clock, START_MS, signal) : undefined;
  };
  runtime.started = () => {
    counts.started++;
  };
  runtime.stopStatus = () => {
    counts.stopped++;
    return 0;
  };
  return runtime;
}

/** Resolves when the node has registered. A node that fails ends the process. */
async function addNode(index: number, { token, managers, directory }: JoinOrder): Promise<void> {
  const { signal } = new AbortController();
  const availability = NodeAvailability.ACTIVE;
  const order = { remotes: managers, token, availability };
  const { material } = await joinCluster(order, { clock, random }, signal);
  const credentials = new NodeTls(material).client;
  const connect = nodeConnector(credentials, clock);
  const tlsInfo = tlsInfoOf(material);
  const dataPlane = new FakeDataPlane();
  // The fake compares whole maps after each change.
  dataPlane.follow = () => Promise.resolve();
  const dir = join(directory, String(index));
  mkdirSync(dir, { recursive: true });
  const options = {
    dir,
    caller: selfCaller(material),
    hostname: `hollow-${index}`,
    address: `127.1.${index >> 8}.${index & 255}`,
    labels: {},
    genericResources: [],
    devices: [],
    cdiDirs: [],
    version: "hollow",
    managers,
  };
  let isConnected = false;
  await new Promise<void>((registered) => {
    const onSession = (): void => {
      if (isConnected) return;
      isConnected = true;
      counts.connected++;
      counts.sessions++;
      registered();
    };
    const onSessionEnd = (): void => {
      if (isConnected) counts.connected--;
      isConnected = false;
    };
    const modules = {
      clock,
      random,
      log: silentLog,
      runtime: countingRuntime(),
      dataPlane,
      connect: (addr: string) => inTurn(connect(addr)),
      tlsInfo: () => tlsInfo,
      onSession,
      onSessionEnd,
    };
    void new Worker(options, modules, NO_DISK).run(signal);
  });
  counts.nodes++;
}

keepSecureContexts();
keepPeerCertificates();
Error.stackTraceLimit = 0;
process.on("message", (order: JoinOrder) => {
  const indexes = order.indexes.values();
  const lane = async (): Promise<void> => {
    for (let next = indexes.next(); !next.done; next = indexes.next())
      await addNode(next.value, order);
  };
  for (let i = 0; i < JOINS_AT_ONCE; i++) void lane();
});
process.on("disconnect", () => process.exit());
every(clock, REPORT_PERIOD_MS, () => void process.send?.(counts));
