import assert from "node:assert/strict";
import { finished } from "node:stream/promises";
import { digestOf } from "../../api/access/tokens.ts";
import { tellingEndedTokens } from "../../client/access/ended-tokens.ts";
import { callTo, send, type Api } from "../../client/api.ts";
import { systemClock } from "../../lib/clock.ts";
import type { RoleBinding } from "../../contract/api/access-types.ts";
import { STACK_LABEL } from "../../contract/api/labels.ts";
import { make } from "../../proto/codec.ts";
import { TokenPurpose, type AccessTokenSpec } from "../../proto/generated.ts";
import { errorWith } from "../assert-error.ts";
import { assertEnding, runSwarm } from "../cli/harness.ts";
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

  describe("of programs", () => {
    async function createdBy(api: Api, Name: string): Promise<Api> {
      const body = { Name, Role: "admin" } as const;
      return swarm.clientWith((await send(api, "POST /skep/v1/tokens", { body })).Token);
    }
    const unbind = (query: { user: string; all?: boolean }) =>
      send(swarm.admin, "DELETE /skep/v1/role-bindings", { query });
    const mustHaveEnded = (api: Api) => assert.rejects(who(api), { code: "unauthenticated" });

    for (const [how, change] of Object.entries({
      "all roles": () => unbind({ user: "ada", all: true }),
      "the role admin": () => unbind({ user: "ada" }),
      "the role admin for a lower one": () => bind({ User: "ada", Role: "viewer" }),
    }))
      it(`end for good when their creator loses ${how}, also those that a token has created`, async () => {
        for (const User of ["ada", "bo"]) await bind({ User, Role: "admin" });
        await bind({ User: "ada", Role: "operator", Team: "red" });
        const first = await createdBy((await login("a"))(), "first");
        const derived = swarm.clientWith((await send(first, "POST /skep/v1/login")).Token);
        const own = [
          first,
          derived,
          await createdBy(first, "second"),
          await createdBy(derived, "third"),
        ];
        const bo = await login("b", { user: "bo" });
        const others = [await createdBy(bo(), "ada"), await createdBy(swarm.admin, "ada")];
        await change();
        for (const one of own) await mustHaveEnded(one);
        await bind({ User: "ada", Role: "admin" });
        for (const one of own) await mustHaveEnded(one);
        for (const one of others) assert.equal(await who(one), "ada admin *");
      });

    it("are refused before swarm invite changes anything for an admin of the identity provider", async () => {
      const provider = make("IdentityProvider", { id: "idp" });
      await swarm.cluster.store.update((tx) => tx.create("identityProvider", provider));
      await bind({ User: "oidc:ada", Role: "admin" });
      const ada = await login("a", { user: "oidc:ada", providerId: "idp" });
      const Labels = { [STACK_LABEL]: "shop" };
      const body = { Name: "shop_web", Labels, TaskTemplate: { ContainerSpec: { Image: "web" } } };
      await send(swarm.admin, "POST /services/create", { body });
      const words = "invite ci --ci --yes --project shop".split(" ");
      const run = await runSwarm(words, undefined, { connect: async () => ada() });
      assertEnding(run, { code: "denied", mentions: ["identity provider"] });
      assert.equal(swarm.cluster.store.view.team.named("shop").size, 0);
    });

    it("never work if they were stored after their creator had lost the role", async () => {
      const spec = make("AccessTokenSpec", { user: "ci", grant: { role: "admin", team: "" } });
      const creator = { user: "ada", hasBinding: true };
      const fields = { id: "late", spec, creator, digest: digestOf("token", "skep_late") };
      const token = make("AccessToken", { ...fields, expiresAtMs: systemClock.now() + 60_000 });
      await swarm.cluster.store.update((tx) => tx.create("accessToken", token));
      await mustHaveEnded(swarm.clientWith("skep_late"));
      await bind({ User: "ada", Role: "admin" });
      await mustHaveEnded(swarm.clientWith("skep_late"));
    });

    for (const [asker, expected] of [
      [
        "another admin",
        /^These tokens have ended .*: ci \(\w+, admin in the whole swarm\)\. .*\n.*not recorded: old \(old, /,
      ],
      ["that admin", /^These tokens end if .*: ci \(\w+, admin in the whole swarm\)\. /],
    ] as const)
      it(`are named when ${asker} revokes their creator`, async () => {
        await bind({ User: "ada", Role: "admin" });
        const ada = (await login("a"))();
        await createdBy(ada, "ci");
        await createdBy(swarm.admin, "kept");
        const grant = { role: "viewer", team: "" };
        await login("old", { user: "old", purpose: TokenPurpose.PROGRAM, grant });
        const api = asker === "that admin" ? ada : swarm.admin;
        const told: string[] = [];
        await tellingEndedTokens(
          api,
          { User: "ada" },
          (line) => told.push(line),
          () => unbind({ user: "ada", all: true }),
        );
        assert.match(told.join("\n"), expected);
        assert.doesNotMatch(told.join(), /kept/);
      });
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
