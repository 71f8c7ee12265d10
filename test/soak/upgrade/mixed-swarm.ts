import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { OWN_ADDRESS } from "../../fakes/loopback.ts";
import { until, useCluster, type SystemCluster } from "../../system/cluster.ts";
import { releaseNode, useRelease } from "../../system/releases.ts";
import {
  run,
  SWARM,
  THIS_BUILD,
  type Build,
  type Run,
  type SwarmProcess,
} from "../../system/swarm-process.ts";

const HANDOVERS_MAX = 10;

/** Which `swarm` command runs: that of the release, or this build's. */
export type Client = "old" | "new";

export function buildIn(checkout: string): Build {
  return { ...THIS_BUILD, node: releaseNode(), swarmd: path.join(checkout, "dist/node/main.js") };
}

/** A swarm that begins with an unmodified release. Nodes called m… are managers, and each of the others has one `seat`. */
export class MixedSwarm {
  readonly cluster: SystemCluster;
  readonly #release: string;

  /** @param release a built checkout */
  constructor(cluster: SystemCluster, release: string) {
    this.cluster = cluster;
    this.#release = release;
  }

  /** A path that all nodes and tasks share. */
  file(...names: readonly string[]): string {
    return path.join(this.cluster.root, ...names);
  }

  /** A directory that has other files on each node. */
  get nodeDirectory(): string {
    return this.file("srv");
  }

  /** Where the test finds the node's {@link nodeDirectory}. */
  directoryOf(node: string): string {
    return this.file(`srv-${node}`);
  }

  async form(names: readonly string[]): Promise<void> {
    const { cluster } = this;
    fs.mkdirSync(this.nodeDirectory);
    for (const name of names) {
      const isManager = name.startsWith("m");
      fs.mkdirSync(this.directoryOf(name));
      const mount = `mount --bind ${this.directoryOf(name)} ${this.nodeDirectory} && exec "$@"`;
      const prefix = ["unshare", "--mount", "sh", "-c", mount, "sh"];
      const flags = [
        "--runtime",
        "process",
        ...(isManager ? [] : ["--generic-resource", "seat=1"]),
      ];
      const node = cluster.place(name, flags, { address: OWN_ADDRESS, prefix });
      node.build = buildIn(this.#release);
      node.start();
      await cluster.answering(node);
      if (cluster.nodes.length === 1) await cluster.init(node);
      else await cluster.join(node, isManager ? "Manager" : "Worker");
    }
    await cluster.allReady();
  }

  /** Runs a command against the node. `line` is split at spaces, and `more` is not. */
  attempt(client: Client, node: string, line: string, ...more: readonly string[]): Promise<Run> {
    const program = client === "old" ? path.join(this.#release, "dist/cli/main.js") : SWARM;
    const host = `unix://${this.cluster.node(node).socket}`;
    return run(client === "old" ? releaseNode() : process.execPath, [
      program,
      "--host",
      host,
      ...line.split(" "),
      ...more,
    ]);
  }

  /** The output of a command that has to succeed. */
  async swarm(
    client: Client,
    node: string,
    line: string,
    ...more: readonly string[]
  ): Promise<string> {
    const { code, out, err } = await this.attempt(client, node, line, ...more);
    assert.equal(code, 0, `${line}: ${out}${err}`);
    return out;
  }

  upgrade(name: string): Promise<void> {
    return this.replace(name, THIS_BUILD);
  }

  downgrade(name: string): Promise<void> {
    return this.replace(name, buildIn(this.#release));
  }

  async replace(name: string, build: Build): Promise<void> {
    const node = this.cluster.node(name);
    await node.stop("SIGTERM");
    node.build = build;
    await this.#start(node);
  }

  /** Restarts the leader until the manager `name` leads. The leader hands over to the follower with the longest log. */
  async lead(name: string): Promise<void> {
    const { cluster } = this;
    const wanted = cluster.node(name);
    for (let attempt = 0; ; attempt++) {
      const leader = await cluster.leader();
      if (leader === wanted) return;
      assert.ok(attempt < HANDOVERS_MAX, `${name} does not become the leader`);
      const others = cluster.nodes.filter(
        (node) => node.name.startsWith("m") && node !== wanted && node !== leader,
      );
      for (const node of others) node.freeze();
      await this.index(leader);
      await leader.stop("SIGTERM");
      for (const node of others) node.thaw();
      await this.#start(leader);
    }
  }

  /** The length of the Raft log, which this call raises by two. */
  async index(manager?: SwarmProcess): Promise<number> {
    const node = manager ?? (await this.cluster.leader());
    const { ID } = await node.post<{ ID: string }>("/configs/create", {
      Name: "mark",
      Data: "aGk=",
    });
    const { Version } = await node.get<{ Version: { Index: number } }>(`/configs/${ID}`);
    await node.delete(`/configs/${ID}`);
    return Version.Index;
  }

  async #start(node: SwarmProcess): Promise<void> {
    node.start();
    await until(`${node.name} has registered`, async () => node.registered || undefined);
    await this.cluster.allReady();
  }
}

/** Gives a suite a {@link MixedSwarm} with these nodes. Needs root. */
export function useMixedSwarm(names: readonly string[], release = useRelease()): MixedSwarm {
  const mixed = new MixedSwarm(useCluster(0, 0), release);
  before(() => mixed.form(names));
  return mixed;
}
