import { dirname, join } from "node:path";
import type { Cluster } from "../../contract/api/types.ts";
import { ENCRYPTION_LABEL } from "../../contract/overlay-encryption.ts";
import { makeImageTar, scriptsBelow } from "../../test/lab/app/image.ts";
import { Lan } from "../../test/lab/lan.ts";
import { BenchImage, describeEngine, hasEngines } from "../containers/engine.ts";
import { Side } from "../containers/side.ts";
import { isInstalled } from "../installed.ts";
import { outputOf } from "../output.ts";
import type { CaseResult } from "../report.ts";
import type { Site } from "../site.ts";
import { wantsAny, type BenchModules, type BenchOptions, type Suite } from "../suite.ts";
import { isBuilt } from "../writes/skep-daemon.ts";
import { Asker } from "./ask.ts";
import { firstAnswers, type Knocker } from "./first-answer.ts";
import { mapCases } from "./map.ts";
import { fabricMemory } from "./memory.ts";
import { OverlayPair } from "./overlay-pair.ts";
import { programSuite } from "./program.ts";
import { overlayStarts } from "./start.ts";
import { traffic, type Field } from "./traffic.ts";

/** Hosts of each system: a manager, and the worker that runs the server. */
const HOSTS = 2;
const SCRIPTS = ["server", "client", "first-answer"];

/** Cases without hosts: the cost of computing and programming an overlay. */
const ALONE: readonly Suite[] = [programSuite, mapCases];

/** Cases with a server and a client on an overlay, and all cases on hosts, by the prefix of their names. */
const WITH_PAIRS = ["throughput/", "connections/", "latency/", "publish/", "memory/"];
const BETWEEN_HOSTS = ["start/", ...WITH_PAIRS];

/** Overlay networks: Skep compared with Docker's swarm mode, on engines of the same build. */
export async function networksSuite(
  options: BenchOptions,
  modules: BenchModules,
): Promise<readonly CaseResult[]> {
  const results: CaseResult[] = [];
  for (const suite of ALONE) results.push(...(await suite(options, modules)));
  if (!BETWEEN_HOSTS.some((part) => wantsAny(options, part))) return results;
  if (process.getuid?.() !== 0 || !hasEngines() || !["nft", "iperf3"].every(isInstalled))
    throw new Error(
      "this benchmark needs root, busybox-static, nftables, iperf3, and the lab's image (npm run lab:image) or docker.io",
    );
  if (!isBuilt()) throw new Error("this benchmark needs the built swarmd: npm run build");
  modules.say(describeEngine());
  const lan = await Lan.open();
  try {
    results.push(...(await betweenHosts(lan, options, modules)));
  } finally {
    await lan.close();
  }
  return results;
}

async function betweenHosts(
  lan: Lan,
  options: BenchOptions,
  modules: BenchModules,
): Promise<readonly CaseResult[]> {
  const { directory, signal, say } = modules;
  const iperf = (await outputOf(["which", "iperf3"], signal)).trim();
  const image = new BenchImage(directory, (dir) =>
    makeImageTar(dir, {
      programs: [iperf],
      scripts: SCRIPTS.map((name) => join(import.meta.dirname, "programs", `${name}.ts`)),
    }),
  );
  const plug = async (from: number): Promise<Site> => {
    const namespaces: string[] = [];
    for (let i = 0; i < HOSTS; i++) namespaces.push(await lan.plug());
    return { hosts: namespaces.map((_, i) => lan.address(from + i)), namespaces };
  };
  const [own, other] = [await plug(0), await plug(HOSTS)];
  const outside = ["nsenter", `--net=/run/netns/${await lan.plug()}`];
  const node = process.execPath;
  const script = (name: string): string => join(scriptsBelow(directory), `${name}.js`);
  await using side = await Side.form("skep", { site: own, image }, modules);
  await using docker = await Side.form("docker", { site: other, image }, modules);
  await switchEncryptionOff(side);
  for (const one of [side, docker]) await one.swarm.add("Worker");
  say("a manager and a worker of each system are up, each with an engine of its own");
  const starts = await overlayStarts({ ours: side, peer: docker }, options, modules);
  if (!WITH_PAIRS.some((part) => wantsAny(options, part))) return starts;
  const [ownNode = "", otherNode = ""] = [own, other].map(({ hosts }) => hosts[0]);
  const field: Field = {
    ours: await OverlayPair.form(side, ownNode, modules),
    peer: await OverlayPair.form(docker, otherNode, modules),
    outside: new Asker(outside, [node, script("client")]),
  };
  await letBalancersForward(docker, signal);
  say("a server and a client of each are on an overlay");
  const knocker: Knocker = { command: [...outside, node, script("first-answer")], host: ownNode };
  return [
    ...starts,
    ...(await traffic(field, options, modules)),
    ...(await fabricMemory(side, options, modules)),
    ...(await firstAnswers(side, knocker, options, modules)),
  ];
}

/** Docker's overlays are not encrypted either. The suite `tunnel` measures what encryption costs. */
async function switchEncryptionOff({ swarm: { client } }: Side): Promise<void> {
  const { Spec, Version } = (await client.call("GET", "/swarm")) as Cluster;
  const spec = { ...Spec, Labels: { ...Spec.Labels, [ENCRYPTION_LABEL]: "off" } };
  await client.call("POST", `/swarm/update?version=${Version.Index}`, spec);
}

/**
 * The namespaces of Docker's load balancers inherit `ip_forward` from the machine's first namespace, where an engine
 * normally turns it on. These engines have their own, so IPVS would pass no replies. Clients use only the manager's.
 */
async function letBalancersForward({ engine }: Side, signal: AbortSignal): Promise<void> {
  const script = `for namespace in "$0"/lb_* "$0"/ingress_sbox; do
    nsenter --net="$namespace" sh -c 'echo 1 >/proc/sys/net/ipv4/ip_forward'; done`;
  const namespaces = join(dirname(engine.socketPath), "exec/netns");
  await outputOf([...engine.enter, "sh", "-ec", script, namespaces], signal);
}
