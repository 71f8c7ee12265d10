import assert from "node:assert/strict";
import { finished } from "node:stream/promises";
import { digestOf } from "../../api/access/tokens.ts";
import { callTo, send, type Api } from "../../client/api.ts";
import { systemClock } from "../../lib/clock.ts";
import type { RoleBinding } from "../../contract/api/access-types.ts";
import { make } from "../../proto/codec.ts";
import { TokenPurpose, type AccessTokenSpec } from "../../proto/generated.ts";
import { errorWith } from "../assert-error.ts";
import { openTeamCluster, type TeamCluster } from "./team-cluster.ts";

describe("tokens and role bindings in the store", () => {
  let swarm: TeamCluster;
  beforeEach(async () => (swarm = await openTeamCluster()));
  afterEach(() => swarm.close());

  const bind = (body: RoleBinding) => send(swarm.admin, "POST /skep/v1/role-bindings", { body });
  const revoke = (id: string) => send(swarm.admin, "DELETE /skep/v1/tokens/:id", { id });
  async function who(api: Api): Promise<string> {
    const { Name, Role, Team } = await send(api, "GET /skep/v1/whoami");
    return `${Name} ${Role} ${Team ?? "*"}`;
  }
  async function login(id: string, fields: Partial<AccessTokenSpec> = {}, lifetimeMs = 3_600_000) {
    const spec = make("AccessTokenSpec", { user: "ada", purpose: TokenPurpose.LOGIN, ...fields });
    const [digest, expiresAtMs] = [digestOf("token", `skep_${id}`), systemClock.now() + lifetimeMs];
    const token = make("AccessToken", { id, spec, digest, expiresAtMs });
    await swarm.cluster.store.update((tx) => tx.create("accessToken", token));
    return (team?: string) => swarm.clientWith(`skep_${id}`, team);
  }

  it("give no role to a certificate, an invitation, or an unknown or expired token", async () => {
    await bind({ User: "ada", Role: "admin" });
    const invited = await login("a", { purpose: TokenPurpose.INVITATION });
    const expired = await login("b", {}, -1);
    for (const api of [
      swarm.clientWith(undefined),
      swarm.clientWith("skep_x"),
      invited(),
      expired(),
    ])
      await assert.rejects(who(api), { code: "unauthenticated" });
    await assert.rejects(who(swarm.clientWith("x")), { code: "denied" });
  });

  it("limit a program to its own role, whatever is bound to its name", async () => {
    await bind({ User: "viewer-red", Role: "admin" });
    assert.equal(await who(await swarm.as("viewer", "red")), "viewer-red viewer red");
    await assert.rejects(
      swarm.as("admin", "red"),
      errorWith({ reason: "conflicting-options", mentions: ["operator"] }),
    );
  });

  it("give a stored login without a role none of the roles that its name gets later", async () => {
    const ada = await login("a");
    await assert.rejects(who(ada()), /ada has no role here/);
    await bind({ User: "ada", Role: "operator", Team: "red" });
    await assert.rejects(who(ada()), { code: "unauthenticated" });
  });

  it("let a person act for each of their teams with the role that they have there", async () => {
    await bind({ User: "ada", Role: "operator", Team: "red" });
    const ada = await login("a", { groups: ["ops"] });
    await assert.rejects(who(ada("blue")), /no role in team blue/);
    await bind({ Group: "ops", Role: "viewer", Team: "blue" });
    assert.deepEqual(
      [await who(ada()), await who(ada("blue"))],
      ["ada operator red", "ada viewer blue"],
    );
    await bind({ Group: "ops", Role: "operator", Team: "blue" });
    await assert.rejects(send(ada(), "GET /services"), /several teams \(red, blue\)/);
    await bind({ User: "ada", Role: "admin" });
    assert.deepEqual(
      [await who(ada()), await who(ada("red"))],
      ["ada admin *", "ada operator red"],
    );
    await assert.rejects(who(ada("green")), /there is no team green/);
  });

  it("end the streams of a revoked token, and of those derived from it", async () => {
    await bind({ User: "ada", Role: "viewer" });
    const clients = [await login("a"), await login("b", { parentId: "a" })];
    const streams = await Promise.all(clients.map((one) => one().stream(callTo("GET /events"))));
    const ends = streams.map((stream) => assert.rejects(finished(stream.resume())));
    await revoke("a");
    await Promise.all(ends);
    for (const one of clients) await assert.rejects(who(one()), { code: "unauthenticated" });
  });

  it("are removed with their team, so that a new team of that name has no members", async () => {
    const program = await swarm.as("operator", "red");
    await bind({ User: "ada", Role: "operator", Team: "red" });
    await send(swarm.admin, "DELETE /skep/v1/teams/:name", { name: "red" });
    await send(swarm.admin, "POST /skep/v1/teams", { body: { Name: "red" } });
    await assert.rejects(who(program), { code: "unauthenticated" });
    assert.deepEqual(await send(swarm.admin, "GET /skep/v1/role-bindings"), []);
  });
});
