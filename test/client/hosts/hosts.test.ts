import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { destinationsOf, knownNodesAfter } from "../../../client/hosts/destinations.ts";
import { forEach } from "../../../client/hosts/each.ts";
import { packageFor, packagesAt } from "../../../client/hosts/package-choice.ts";
import {
  hostNotes,
  hostObstacles,
  portObstacles,
  type RemoteHostFacts,
} from "../../../client/hosts/prerequisites.ts";
import type { Node } from "../../../contract/api/types.ts";
import { SwarmError } from "../../../lib/errors.ts";

const FIT: RemoteHostFacts = {
  clockOffMs: 0,
  version: "",
  machine: "x86_64",
  packageKind: "deb",
  packageManager: "apt",
  hasSystemd: true,
  missingTools: [],
  missingWireguard: [],
  missingDataTools: [],
  lacksLibatomic: false,
  hasIpvs: true,
  dockerSwarm: "inactive",
  lacksEngine: false,
  lacksBuildx: false,
  buildxPackage: "",
  hasPrivateMounts: false,
  installation: "none",
  isMember: false,
  hasDockerSocket: false,
  tcpPorts: [22, 4789],
  udpPorts: [],
};

describe("hosts", () => {
  it("are checked for all prerequisites at once", () => {
    assert.deepEqual(hostObstacles("a", FIT, true), []);
    const unfit = {
      ...FIT,
      clockOffMs: 600_000,
      hasSystemd: false,
      missingTools: ["nft", "tar"],
      dockerSwarm: "",
    };
    const found = hostObstacles("a", unfit, false);
    assert.equal(found.length, 5);
    assert.ok(found.some(({ Remedy }) => Remedy === "apt install nftables tar"));
  });

  for (const [packageManager, remedy] of [
    ["apt", "apt install nftables iproute2 conntrack"],
    ["dnf", "dnf install nftables iproute conntrack-tools"],
    ["zypper", "zypper install nftables iproute2 conntrack-tools"],
    ["", "install the packages that have nft, ip, conntrack"],
  ] as const)
    it(`are told: ${remedy}`, () => {
      const bare = { ...FIT, packageManager, missingTools: ["nft", "ip", "conntrack"] };
      assert.deepEqual(
        hostObstacles("a", bare, true).map(({ Remedy }) => Remedy),
        [remedy],
      );
    });

  it("need libatomic unless Skep is installed already", () => {
    const remedies = (facts: Partial<RemoteHostFacts>): readonly string[] =>
      hostObstacles("a", { ...FIT, lacksLibatomic: true, ...facts }, true).map(
        ({ Remedy }) => Remedy,
      );
    assert.deepEqual(remedies({}), ["apt install libatomic1"]);
    assert.deepEqual(remedies({ packageManager: "dnf" }), ["dnf install libatomic"]);
    assert.deepEqual(remedies({ installation: "npm" }), []);
  });

  it("pass without rsync and GNU tar, but get a note", () => {
    const bare = { ...FIT, missingDataTools: ["rsync", "tar"] };
    assert.deepEqual([hostObstacles("a", bare, true), hostNotes("a", FIT)], [[], []]);
    assert.deepEqual(hostNotes("a", bare), [
      {
        Subject: "a",
        Cause:
          "its volumes cannot be moved without rsync, nor backed up or restored without GNU tar",
        Remedy: "apt install rsync tar",
      },
    ]);
  });

  it("need their ports for the right protocol", () => {
    const needed = { tcpPorts: [2377], udpPorts: [4789] };
    assert.deepEqual(portObstacles("a", FIT, needed), []);
    assert.equal(portObstacles("a", { ...FIT, ...needed }, needed).length, 2);
  });

  it("are upgraded only with a package that can replace their installation", () => {
    const dir = mkdtempSync(join(tmpdir(), "skep-packages-"));
    using _ = { [Symbol.dispose]: () => rmSync(dir, { recursive: true }) };
    assert.throws(() => packagesAt(dir), /has no package/);
    const names =
      "skep_1.0.0_amd64.deb skep-1.0.0-1.x86_64.rpm skep-1.0.0-linux-arm64.tar.gz a.deb";
    for (const name of names.split(" ")) writeFileSync(join(dir, name), "");
    const chosen = (path: string, facts: Partial<RemoteHostFacts>) =>
      (["none", "deb", "rpm", "tar", "npm"] as const)
        .map(
          (installation) =>
            packageFor(packagesAt(path), { ...FIT, ...facts, installation })?.kind ?? "-",
        )
        .join(" ");
    assert.equal(chosen(dir, {}), "deb deb rpm deb -");
    assert.equal(chosen(dir, { packageKind: "rpm" }), "rpm deb rpm rpm -");
    assert.equal(chosen(dir, { machine: "aarch64" }), "tar - - tar -");
    assert.equal(chosen(join(dir, "a.deb"), { machine: "aarch64" }), "deb deb - deb -");
    writeFileSync(join(dir, "skep_0.9.0_arm64.deb"), "");
    assert.throws(() => packagesAt(dir), /the versions .*0\.9\.0/);
    assert.throws(() => packagesAt("skep-0.3.0.tgz"), /"skep-0\.3\.0\.tgz": use a \.deb/);
    assert.throws(() => packagesAt("/nowhere/skep.deb"), /no such file/);
  });

  it("are reached at their addresses, unless they are local or the user names a destination", () => {
    const node = (name: string, Addr: string, manager?: string) =>
      ({
        ID: name,
        Description: { Hostname: name },
        Status: { Addr },
        ManagerStatus: manager && { Addr: manager },
      }) as Node;
    const nodes = [
      node("a", "0.0.0.0", "10.0.0.1:2377"),
      node("b", "10.0.0.2"),
      node("c", "fd00::3"),
      node("d", "10.0.0.4"),
    ];
    const logins = { named: { d: "me@far:2222" }, user: "admin", ownAddresses: ["10.0.0.2"] };
    assert.deepEqual(
      [...destinationsOf(nodes, logins).values()],
      ["admin@10.0.0.1", "localhost", "admin@fd00::3", "me@far:2222"],
    );
    assert.throws(() => destinationsOf(nodes, { ...logins, named: { e: "x" } }), /--ssh names e/);
  });

  it("are reached as before, at their present address, unless the user says otherwise", () => {
    const node = (ID: string, Addr: string) =>
      ({ ID, Description: { Hostname: ID }, Spec: { Role: "worker" }, Status: { Addr } }) as Node;
    const reached: Record<string, string> = { a: "ann@10.0.0.1:2222", b: "alias", c: "localhost" };
    const first = [node("a", "10.0.0.1"), node("b", "10.0.0.2"), node("c", "10.0.0.3")];
    const known = knownNodesAfter([], first, ({ ID }) => reached[ID]);
    const nodes = [node("a", "10.0.0.7"), node("b", "10.0.0.8"), node("c", "10.0.0.3")];
    const logins = { named: {}, user: undefined, usualUser: "root", ownAddresses: [], known };
    const at = (more: object) => [...destinationsOf(nodes, { ...logins, ...more }).values()];
    assert.deepEqual(at({}), ["ann@10.0.0.7:2222", "alias", "root@10.0.0.3"]);
    assert.deepEqual(at({ user: "bob", named: { b: "far" } }), [
      "bob@10.0.0.7:2222",
      "far",
      "bob@10.0.0.3",
    ]);
    assert.deepEqual(
      knownNodesAfter(known, nodes.slice(0, 1), () => undefined),
      [{ id: "a", destination: "ann@10.0.0.7:2222", address: "10.0.0.7", isManager: false }],
    );
  });

  it("are all processed even if some fail, and each failure is reported", async () => {
    const done: number[] = [];
    const work = async (n: number): Promise<void> => {
      if (n % 2 === 1) throw new SwarmError("unavailable", `no ${n}`);
      done.push(await Promise.resolve(n));
    };
    await assert.rejects(forEach([1, 2, 3, 4], new AbortController().signal, work), {
      message: "no 1\nno 3",
    });
    assert.deepEqual(done, [2, 4]);
  });
});
