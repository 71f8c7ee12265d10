import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import fs from "node:fs";
import path from "node:path";
import { openIdentityProvider } from "../fakes/identity-provider.ts";
import { reservePort } from "../fakes/reserve-port.ts";
import { Lan } from "../lab/lan.ts";
import type { SystemCluster } from "../system/cluster.ts";

/** Relays connections for each pair of addresses in its argument. */
const RELAY = `for (const [from, to] of JSON.parse(process.argv[1]))
  net.createServer((near) => stream.pipeline(near, net.connect(to), near, () => {})).listen(from, () => console.log());`;

/**
 * Forms a swarm whose provider knows `ada`, an operator of the team shop. A team may not use the nodes' network, so
 * the nodes are in network namespaces, with overlays. Returns the dashboard's origin; `cleanups` are for afterwards.
 */
export async function formTeamSwarm(
  cluster: SystemCluster,
  cleanups: (() => unknown)[],
): Promise<string> {
  const lan = await Lan.open("td");
  cleanups.push(() => lan.close());
  // Tasks run as nobody.
  fs.chmodSync(cluster.root, 0o711);
  const prefixes: string[][] = [];
  for (const [at, name] of ["m1", "w1", "w2"].entries()) {
    const prefix = ["nsenter", `--net=/run/netns/${await lan.plug()}`, "--"];
    prefixes.push(prefix);
    cluster
      .place(name, ["--runtime", "process", "--data-plane", "kernel"], {
        address: lan.address(at),
        prefix,
      })
      .start();
  }
  for (const node of cluster.nodes) await cluster.answering(node);
  // That ends the fabric's processes, and unmounts the tasks' namespaces.
  cleanups.push(() => Promise.all(cluster.nodes.map((node) => node.swarm("leave", "--force"))));
  const m1 = cluster.node("m1");
  await cluster.init(m1);
  for (const name of ["w1", "w2"]) await cluster.join(cluster.node(name), "Worker");
  await cluster.allReady(1);

  const port = await reservePort();
  const origin = `https://localhost:${port}`;
  const provider = await openIdentityProvider(origin, { ada: { groups: ["developers"] } });
  cleanups.push(() => provider.close());
  const issuer = { host: "127.0.0.1", port: Number(new URL(provider.settings.Issuer).port) };
  const [inward, outward] = ["in", "out"].map((name) => path.join(cluster.root, name));
  const relay = async (prefix: readonly string[], ...pairs: unknown[]): Promise<void> => {
    const [file, ...args] = [...prefix, process.execPath, "-e", RELAY, JSON.stringify(pairs)];
    const child = spawn(file!, args);
    cleanups.push(() => child.kill());
    await once(child.stdout, "data");
  };
  await relay([], [{ host: "127.0.0.1", port }, inward], [outward, issuer]);
  await relay(prefixes[0]!, [inward, { host: m1.address, port: 2376 }], [issuer, outward]);

  for (const line of [
    "access open",
    "team create shop",
    "access grant --group developers --team shop",
  ]) {
    const { code, err } = await m1.swarm(...line.split(" "));
    assert.equal(code, 0, err);
  }
  await m1.post("/skep/v1/oidc", provider.settings, 60_000);
  return origin;
}
