import assert from "node:assert/strict";
import type { NodeVolume } from "../../../contract/api/data-types.ts";
import type { RetireFacts } from "../../../client/hosts/retire-facts.ts";
import { dnsObstacles, retireObstacles } from "../../../client/hosts/retire-plan.ts";
import type { VolumeBackup } from "../../../contract/api/data-types.ts";
import type { Node } from "../../../contract/api/types.ts";

function nodeOf(ID: string, Reachability?: string): Node {
  return {
    ID,
    Version: { Index: 1 },
    CreatedAt: "",
    UpdatedAt: "",
    Spec: { Role: Reachability ? "manager" : "worker", Availability: "active" },
    Description: { Hostname: ID },
    Status: { State: Reachability === "unreachable" ? "down" : "ready", Addr: "10.0.0.1" },
    ...(Reachability && { ManagerStatus: { Reachability } }),
  };
}

const node = nodeOf("a", "reachable");
const EMPTY: RetireFacts = {
  node,
  nodes: [node, nodeOf("b", "reachable"), nodeOf("c", "reachable")],
  services: [],
  loss: { KeepsQuorum: true, Services: [] },
  data: { setAside: [], Moves: [], Left: [] },
  backups: { Backups: [], SkippedNodes: [] },
  images: [],
  isRepositoryLocal: false,
};

/** The flag and the keys of each obstacle. */
const found = (facts: Partial<RetireFacts>): readonly string[] =>
  retireObstacles({ ...EMPTY, ...facts }).map(
    ({ waiver = "never", keys }) => `${waiver} ${keys.join()}`,
  );

/** A place that ends with `!` has a damaged file. */
function backup(ID: string, ...places: string[]): VolumeBackup {
  const StoredOn = places.map((place) => ({
    NodeID: place.replace("!", ""),
    Node: "",
    ...(place.endsWith("!") && { Damage: "a wrong checksum" }),
  }));
  const rest = { CreatedAt: "", Size: 1, IsEncrypted: false, DataID: "", SourceNode: "" };
  return { ID, Service: "db", Volume: "data", StoredOn, ...rest };
}

describe("what stands in the way of retiring a node", () => {
  it("is nothing for an empty manager among three", () => {
    assert.deepEqual(found({}), []);
  });

  it("is a quorum that the others would not have", () => {
    const nodes = [node, nodeOf("b", "reachable"), nodeOf("c", "unreachable")];
    assert.deepEqual(found({ nodes }), ["never managers"]);
  });

  it("is each backup without an intact copy elsewhere", () => {
    const Backups = [
      backup("1", "a"),
      backup("2", "a", "b"),
      backup("3", "a", "b!"),
      backup("4", "a", "off-site"),
      backup("5", "b!"),
    ];
    assert.deepEqual(found({ backups: { Backups, SkippedNodes: [] } }), [
      "--leave-backups backup 1,backup 3",
    ]);
  });

  it("is a repository that may be on the node's own disk, also after a demotion", () => {
    for (const one of [node, nodeOf("d")])
      assert.deepEqual(found({ isRepositoryLocal: true, node: one }), [
        "--leave-backups repository",
      ]);
  });

  it("is a list of backups that the node has not given", () => {
    const SkippedNodes = [{ NodeID: "a", Reason: "timeout", IsOlder: false }];
    assert.deepEqual(found({ backups: { Backups: [], SkippedNodes } }), [
      "--leave-backups backups",
    ]);
  });

  it("is each image that no other ready node has", () => {
    const nodes = [...EMPTY.nodes, nodeOf("d", "unreachable")];
    const images = [["a"], ["a", "b"], ["a", "d"], ["b"]].map((NodeIDs) => ({
      Image: NodeIDs.join(""),
      ID: "",
      NodeIDs,
    }));
    assert.deepEqual(found({ nodes, images }), [
      "--leave-images image a",
      "--leave-images image ad",
    ]);
  });

  it("is data of every kind, also of one that only a newer leader knows", () => {
    const kinds = ["bind", "anonymous", "device", "global", "left-behind", "new", "blocked"];
    const Left = kinds.map((Kind) => ({ Kind, Name: Kind, Service: "db", Slot: 1, Reason: "" }));
    assert.deepEqual(found({ data: { setAside: [], Moves: [], Left } }), [
      "--leave-data directory bind",
      "--leave-data path db anonymous",
      ...kinds.slice(2, -1).map((kind) => `--leave-data volume ${kind}`),
      "never blocked blocked",
    ]);
  });

  it("is each superseded volume whose data is nowhere else", () => {
    const setAside = ["db.skep-replaced-20270105T101500Z", "media"];
    assert.deepEqual(
      found({ data: { setAside, Moves: [], Left: [] } }),
      setAside.map((name) => `--leave-data volume ${name}`),
    );
  });

  it("is each directory once, whether a replica mounts it or not", () => {
    const Left = [{ Kind: "bind", Name: "/srv/a", Service: "db", Slot: 1, Reason: "" }];
    assert.deepEqual(
      found({ data: { setAside: [], Moves: [], Left, Directories: ["/srv/a", "/srv/b"] } }),
      ["--leave-data directory /srv/a", "--leave-data directory /srv/b"],
    );
    assert.deepEqual(
      found({ data: { setAside: [], Moves: [], Left: [], SeparateDirectories: ["/srv/c"] } }),
      ["--leave-data directory /srv/c"],
    );
  });

  it("is each volume of a node that is down, with a recovery only for those that one replaces", () => {
    const copy = (Name: string, State: string, IsProtected: boolean) =>
      ({ Name, State, IsProtected, Users: [] }) as unknown as NodeVolume;
    const copies = [
      copy("rows", "current", true),
      copy("old", "superseded", true),
      copy("unused", "current", false),
    ];
    const data = { copies, failure: "", outcomes: [], directories: [] };
    assert.deepEqual(
      retireObstacles({ ...EMPTY, data })
        .filter(({ Subject }) => Subject === "data")
        .map(({ keys, Remedy }) => [keys.join(), Remedy.includes("swarm backup recover")]),
      [
        ["volume rows", true],
        ["volume old,volume unused", false],
      ],
    );
  });

  it("is a site whose name has the node's address", () => {
    const addresses = new Map([
      ["shop.test", ["10.0.0.2", "10.0.0.1"]],
      ["blog.test", ["10.0.0.2"]],
    ]);
    assert.deepEqual(
      dnsObstacles(EMPTY, addresses).map(({ Cause }) => Cause),
      ["visitors of shop.test are sent to 10.0.0.1, which will stop serving them"],
    );
  });
});
