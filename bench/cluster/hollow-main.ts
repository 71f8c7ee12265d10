/** A process of hollow nodes. Their agents, sessions and reports are those of swarmd; they have no runtime, disk or data plane. */
import { createSecureContext } from "node:tls";
import { credentials } from "@grpc/grpc-js";
import { createCsr } from "../../ca/csr.ts";
import { tlsInfoOf } from "../../ca/identity.ts";
import { anonymousCall, awaitCertificate, connectCa } from "../../ca/request.ts";
import { every, systemClock as clock } from "../../lib/clock.ts";
import { isSwarmError } from "../../lib/errors.ts";
import { silentLog as log } from "../../lib/log.ts";
import { systemRandom as random } from "../../lib/random.ts";
import { retry, type RetryOptions } from "../../lib/retry.ts";
import { ownCapabilities } from "../../model/capability.ts";
import { make } from "../../proto/codec.ts";
import type { NodeCaApi, NodeDescription, NodeTlsInfo } from "../../proto/generated.ts";
import { NodeConnection } from "../../proto/node-stream/client.ts";
import { silenceMsOf } from "../../proto/node-stream/watchdog.ts";
import type { TlsMaterial } from "../../proto/node-tls.ts";
import { FakeDataPlane, MemoryMaps } from "../../test/fakes/data-plane.ts";
import { FakeRuntime } from "../../test/fakes/runtime.ts";
import { runAgent } from "../../worker/agent/agent.ts";
import { Assignments } from "../../worker/agent/assignments.ts";
import { ManagerList } from "../../worker/agent/managers.ts";
import { Reporter } from "../../worker/agent/reporter.ts";
import type { TaskSet } from "../../worker/agent/task-set.ts";
import { NodeNetwork } from "../../worker/network/node-network.ts";
import type { BackupStore } from "../../worker/runtime/node-data.ts";
import { HollowTasks } from "./hollow-tasks.ts";
import { HollowTransport, openConnections } from "./hollow-transport.ts";
import { NO_COUNTS, type HollowCounts, type HollowReport, type JoinOrder } from "./protocol.ts";

const JOINS_AT_ONCE = 16;
/** A busy leader may miss the deadline of a call. The same request admits a node only once. */
const ADMISSION: RetryOptions = {
  backoff: { firstMs: 500, maxMs: 5_000, factor: 2 },
  attemptsMax: 20,
  when: (error) => isSwarmError(error, "deadline", "unavailable"),
};
const REPORT_PERIOD_MS = 100;

/** A leader asks each worker for its backups. */
const NO_BACKUPS = { isChosen: false, list: () => Promise.resolve([]) } as unknown as BackupStore;

const counts: HollowCounts = { ...NO_COUNTS };
const runtime = new FakeRuntime();
const plane = new FakeDataPlane();
// The fake compares whole maps after each change.
plane.follow = () => Promise.resolve();
/** The same for all nodes. */
let tlsInfo: NodeTlsInfo | undefined;

const ignore = (): void => {};

/** Has the node admitted and certified, on a connection that all nodes of the process share. */
async function certify(
  ca: NodeCaApi,
  token: string,
  signal: AbortSignal,
): Promise<TlsMaterial & { readonly nodeId: string }> {
  const { key, csr } = await createCsr();
  const order = make("IssueNodeCertificateRequest", { csr, token });
  const admit = () => ca.issueNodeCertificate(order, anonymousCall(signal));
  const { nodeId } = await retry(admit, ADMISSION, { clock, random }, signal);
  const answer = await awaitCertificate(ca, nodeId, csr, { clock, random }, signal);
  return { nodeId, key, certificate: answer.certificate.certificate, roots: answer.rootCa };
}

function descriptionOf(index: number, material: TlsMaterial): NodeDescription {
  return make("NodeDescription", {
    hostname: `hollow-${index}`,
    platform: { architecture: "x86_64", os: "linux" },
    resources: make("Resources", { nanoCpus: 2e9, memoryBytes: 2 ** 30 }),
    engine: make("EngineDescription", { engineVersion: "hollow" }),
    tlsInfo: (tlsInfo ??= tlsInfoOf(material)),
    runtimes: ["process"],
    networking: { ...plane.networking, address: `127.1.${index >> 8}.${index & 255}` },
    ...ownCapabilities(undefined),
    waitsByDefault: true,
  });
}

/** Resolves when the node has registered. A node that fails ends the process. */
async function addNode(index: number, ca: NodeCaApi, order: JoinOrder): Promise<void> {
  const { signal } = new AbortController();
  const { nodeId, ...material } = await certify(ca, order.token, signal);
  const context = createSecureContext({ cert: material.certificate, key: material.key });
  const description = descriptionOf(index, material);
  const base = { clock, random, log };
  const reporter = new Reporter(clock);
  const network = new NodeNetwork(nodeId, { ...base, plane, savedMaps: new MemoryMaps() }, signal);
  const managers = new ManagerList(order.managers);
  // It begins with the leader.
  managers.add(order.managers);
  const swarm = { silenceMs: silenceMsOf(0) };
  const registered = Promise.withResolvers<void>();
  let isConnected = false;
  void runAgent(
    { caller: { nodeId, role: "worker", clusterId: "", addr: "" } },
    {
      ...base,
      runtime,
      reporter,
      network,
      managers,
      assignments: new Assignments(),
      tasks: new HollowTasks({ reporter, network, counts, signal }) as unknown as TaskSet,
      backups: NO_BACKUPS,
      volumes: { report: () => Promise.resolve() },
      describe: () => Promise.resolve(description),
      connect: (addr) =>
        new NodeConnection({
          clock,
          swarm,
          timeoutFactor: 1,
          dial: () => new HollowTransport(addr, context),
        }),
      onNews: () => ignore,
      onTlsUpdate: () => ignore,
      onManagers: ignore,
      onSession: () => {
        if (isConnected) return;
        isConnected = true;
        counts.connected++;
        counts.sessions++;
        registered.resolve();
      },
      onSessionEnd: () => {
        if (isConnected) counts.connected--;
        isConnected = false;
      },
    },
    signal,
  );
  await registered.promise;
  counts.nodes++;
}

async function addNodes(order: JoinOrder): Promise<void> {
  const unverified = credentials.createSsl(null, null, null, { rejectUnauthorized: false });
  using ca = connectCa(order.managers[0] ?? "", unverified, { clock });
  const indexes = order.indexes.values();
  const lane = async (): Promise<void> => {
    for (const index of indexes) await addNode(index, ca.api, order);
  };
  await Promise.all(Array.from({ length: JOINS_AT_ONCE }, lane));
}

Error.stackTraceLimit = 0;
process.on("message", (order: JoinOrder) => void addNodes(order));
process.on("disconnect", () => process.exit());
let reportedAtMs = clock.monotonic();
every(clock, REPORT_PERIOD_MS, () => {
  const lateMs = clock.monotonic() - reportedAtMs - REPORT_PERIOD_MS;
  reportedAtMs = clock.monotonic();
  counts.connections = openConnections();
  process.send?.({ counts, lateMs } satisfies HollowReport);
});
