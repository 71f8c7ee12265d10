import assert from "node:assert/strict";
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { runProgram } from "../../cli/program.ts";
import type { Call } from "../../client/api.ts";
import type { Host } from "../../client/hosts/host.ts";
import { failedPrecondition } from "../../lib/errors.ts";
import { contextOf } from "./harness.ts";

const UFW =
  "-P INPUT DROP\n-A ufw-before-input -i lo -j ACCEPT\n-A INPUT -p tcp --dport 80 -j ACCEPT\n";
const OF_OLD_NODE = `${UFW}table ip skep {\n}\n`;
/** The upgrade fails with this when it goes on to the first node. */
const BEGUN = "the upgrade has begun";

const hostMode = { PublishedPort: 53, Protocol: "udp", PublishMode: "host" };
const Ports = [
  { PublishedPort: 80 },
  { PublishedPort: 5_432 },
  { PublishedPort: 9_000, HostAddresses: ["127.0.0.1"] },
  hostMode,
];
const ANSWERS: Readonly<Record<string, unknown>> = {
  "/info": { Swarm: { HasDefaultBackups: true } },
  "/networks": [],
  "/nodes": [
    {
      ID: "n1",
      Spec: { Role: "worker" },
      Status: { State: "ready", Addr: "192.0.2.1" },
      Description: { Hostname: "m1", Engine: { Labels: { "skep.version": "0.6.0" } } },
    },
  ],
  "/services": [{ ID: "s", Spec: { Name: "db", EndpointSpec: { Ports } }, Endpoint: { Ports } }],
  "/tasks": [{ NodeID: "n1", ServiceID: "s", Status: { PortStatus: { Ports: [hostMode] } } }],
};

async function upgrade(
  listing: string,
  flags: readonly string[] = [],
  answer?: string,
): Promise<string> {
  using dir = fs.mkdtempDisposableSync(path.join(os.tmpdir(), "skep-upgrade-"));
  const file = path.join(dir.path, "skep_0.7.0_amd64.deb");
  fs.writeFileSync(file, "");
  const request = async (call: Call): Promise<unknown> => {
    if (call.path.includes("health")) throw failedPrecondition(BEGUN);
    return ANSWERS[call.path];
  };
  const run = async (script: string): Promise<string> => {
    if (script.includes("list ruleset")) return listing;
    if (script.includes("Swarm.NodeID")) return "n1";
    return "machine=x86_64\ninstallation=deb\npackages=deb\nmember=yes\nsystemd=yes";
  };
  let text = "";
  const world = answer === undefined ? {} : { answer, terminal: { isInputTTY: true } };
  const context = contextOf(undefined, world, (_, more) => (text += more));
  const api = { request, ping: async () => ({}), endpoint: { kind: "unix" } };
  await runProgram(["upgrade", "--package", file, ...flags], {
    ...context,
    connect: async () => api as never,
    openHost: (destination) => ({ destination, run }) as Host,
  });
  return text;
}

describe("swarm upgrade, where a firewall would close published ports", () => {
  it("names them with the commands, and changes nothing without a yes", async () => {
    const text = await upgrade(OF_OLD_NODE, [], "n");
    assert.deepEqual(text.match(/m1: \d.*/g), [
      "m1: 5432/tcp of service db may be closed. To keep it open: ufw allow 5432/tcp",
      "m1: 53/udp of service db may be closed. To keep it open: ufw allow 53/udp",
    ]);
    assert.match(text, /no node was upgraded/);
    assert.match(await upgrade(OF_OLD_NODE), /add --yes/);
  });

  it("goes on after a yes, or with --yes", async () => {
    assert.ok((await upgrade(OF_OLD_NODE, [], "y")).includes(BEGUN));
    assert.ok((await upgrade(OF_OLD_NODE, ["--yes"])).includes(BEGUN));
  });

  it("does not ask without a firewall, or if the ports obey it already", async () => {
    assert.ok((await upgrade("table ip skep {\n}\n")).includes(BEGUN));
    assert.ok((await upgrade(`${OF_OLD_NODE}table ip skep-input {\n}\n`)).includes(BEGUN));
  });

  it("asks about a port that only some clients may reach", async () => {
    const listing = `-A INPUT -s 10.0.0.0/8 -p tcp --dport 5432 -j ACCEPT\n${OF_OLD_NODE}`;
    assert.match(await upgrade(listing, [], "n"), /5432\/tcp of service db may be closed/);
  });

  it("changes nothing if a node's kernel fails the trial", async () => {
    const text = await upgrade("trial fails: Error: no qdisc\ntable ip skep {\n}\n", ["--yes"]);
    assert.match(text, /no qdisc.*nothing was changed.*modprobe/s);
  });

  it("changes nothing if a node lacks tc", async () => {
    assert.match(
      await upgrade(`lacks tc dnf \n${OF_OLD_NODE}`, ["--yes"]),
      /dnf install iproute-tc/,
    );
  });
});
