import assert from "node:assert/strict";
import { SwarmError } from "../../lib/errors.ts";
import { make } from "../../proto/codec.ts";
import { Rig } from "../api/rig.ts";
import { assertMentions } from "../assert-error.ts";
import { runSwarm, type Run } from "./harness.ts";

describe("swarm backup state restore", () => {
  let rig: Rig;
  beforeEach(async () => {
    rig = await Rig.open();
  });
  afterEach(() => rig.close());

  function swarm(...args: readonly string[]): Promise<Run> {
    const host = ["-H", `unix://${rig.socketPath}`];
    return runSwarm([...host, ...args], undefined, {
      files: { b: "the whole state" },
    });
  }

  const restore = (...args: readonly string[]): Promise<Run> =>
    swarm("backup", "state", "restore", ...args);

  it("sends the backup to a node, and prints the remaining steps", async () => {
    const args = ["--advertise-addr", "10.0.0.7", "--node-grace", "90s", "b"];
    const { status, out, err } = await restore(...args);
    assert.equal(status, 0, err);
    const [{ request, received } = assert.fail("nothing was restored")] = rig.node.restores;
    assert.equal(received, "the whole state");
    assert.deepEqual(request, {
      listen: { host: "0.0.0.0", port: 2377 },
      advertise: { host: "10.0.0.7", port: 2377 },
      dataPathAddr: "",
      nodeGraceMs: 90_000,
    });
    assert.match(out, /^Swarm restored: current node \(n1\) is now its only manager/);
    assert.match(out, /look for their managers at 10\.0\.0\.1:2377\. .*\n\n {4}swarm rejoin /);
    assert.match(out, /have not come back after 1m30s is started elsewhere/);
  });

  it("names the tokens and roles that the backup brings back", async () => {
    const grant = { role: "operator", team: "web" };
    const token = make("AccessToken", {
      id: "t1",
      spec: make("AccessTokenSpec", { user: "ci", grant }),
    });
    const binding = make("RoleBinding", { spec: { subject: "user:ada", grant } });
    Object.assign(rig.control, {
      listAccessTokens: async () => ({ tokens: [token] }),
      listRoleBindings: async () => ({ bindings: [binding] }),
    });
    Object.assign(rig.node, {
      restored: { ...rig.node.restored, objects: { accessToken: 2, roleBinding: 1 } },
    });
    const { status, out, err } = await restore("--advertise-addr", "10.0.0.7", "b");
    assert.equal(status, 0, err);
    assertMentions(
      out,
      "invitations have ended",
      "ci (t1, operator in team web)",
      "ada: operator in team web",
    );
  });

  it("is refused on a swarm member, and explains why a backup is invalid", async () => {
    rig.node.failure = new SwarmError("invalid", "the backup is damaged: it is cut short");
    const damaged = await restore("--advertise-addr", "10.0.0.7", "b");
    const text = "swarm: the backup is damaged: it is cut short\n";
    assert.deepEqual([damaged.status, damaged.err], [1, text]);
    rig.node.activate();
    const second = await restore("--advertise-addr", "10.0.0.7", "b");
    assert.equal(second.status, 1);
    assert.match(second.err, /This node is already part of a swarm/);
    assert.deepEqual(rig.node.restores, []);
  });

  it("names the restore of a service if the file is missing, or the swarm exists", async () => {
    rig.node.activate();
    for (const file of ["notes_db", "b"]) {
      const { status, err } = await restore("--advertise-addr", "10.0.0.7", file);
      assert.equal(status, 1);
      assertMentions(err, "swarm backup restore SERVICE");
    }
  });

  it("does not read the backup and its passphrase from the same source", async () => {
    const { status, err } = await restore("--passphrase-file", "-", "-");
    assert.equal(status, 1);
    assert.match(err, /cannot both come from standard input/);
  });

  it("gives a worker a new address for its managers", async () => {
    rig.node.activate();
    const { status, err } = await swarm("rejoin", "10.0.0.9", "m2:99");
    assert.equal(status, 0, err);
    assert.deepEqual(rig.node.rejoins, [["10.0.0.9:2377", "m2:99"]]);
    assert.equal((await swarm("rejoin")).status, 1);
  });

  it("moves a node, warns of an address that it lacks, and says what its workers need", async () => {
    rig.node.activate();
    rig.node.moved = {
      isConnected: true,
      soleManagerAddr: "10.0.0.9:2377",
      foreign: ["10.0.0.9"],
    };
    const { status, out, err } = await swarm("rejoin", "--advertise-addr", "10.0.0.9", "m2");
    assert.equal(status, 0, err);
    const advertise = { host: "10.0.0.9", port: 0 };
    assert.deepEqual(rig.node.moves, [
      { advertise, listen: undefined, dataPathAddr: "", managers: ["m2:2377"] },
    ]);
    assert.match(out, /\n {4}swarm rejoin 10\.0\.0\.9:2377\n$/);
    assert.match(err, /^WARNING: 10\.0\.0\.9 is not an address of this machine/);
    assert.equal((await swarm("rejoin", "--advertise-addr", "no-such-interface")).status, 1);
  });
});
