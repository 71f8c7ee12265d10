import assert from "node:assert/strict";
import { systemClock } from "../../../lib/clock.ts";
import { make, type Fields } from "../../../proto/codec.ts";
import {
  TokenPurpose,
  type AccessTokenSpec,
  type CreateAccessTokenRequest,
} from "../../../proto/generated.ts";
import { aServiceSpec, ControlHarness, refused } from "./harness.ts";

describe("control: access tokens, teams and role bindings", () => {
  let now: number;
  let made: number;
  let h: ControlHarness;
  beforeEach(() => {
    [now, made] = [1e12, 0];
    h = new ControlHarness({ clock: { ...systemClock, now: () => now } });
  });
  afterEach(() => h.abort.abort());

  async function create(
    fields: Fields<AccessTokenSpec> = {},
    more: Fields<CreateAccessTokenRequest> = {},
  ) {
    const spec = make("AccessTokenSpec", { user: "ada", purpose: TokenPurpose.LOGIN, ...fields });
    const request = make("CreateAccessTokenRequest", {
      spec,
      digest: `digest-${made++}`,
      lifetimeMs: 1000,
      ...more,
    });
    return (await h.api.createAccessToken(request, h.call)).token!;
  }
  const holder = (digest: string) =>
    h.api.getTokenHolder(make("GetTokenHolderRequest", { digest }), h.call);
  const team = (name: string) =>
    h.api.createTeam(
      { spec: make("TeamSpec", { annotations: make("Annotations", { name }) }) },
      h.call,
    );
  const bind = (subject: string, role: string, name = "") =>
    h.api.setRoleBinding({ spec: { subject, grant: { role, team: name } } }, h.call);
  async function successes(count: number, attempt: () => Promise<unknown>): Promise<number> {
    const results = await Promise.allSettled(Array.from({ length: count }, attempt));
    return results.filter(({ status }) => status === "fulfilled").length;
  }

  it("exchanges an invitation once, however many ask at the same time", async () => {
    const { id } = await create({ purpose: TokenPurpose.INVITATION });
    assert.equal(await successes(20, () => create({}, { replacesId: id })), 1);
    assert.equal(h.store.view.accessToken.size, 1);
  });

  it("refuses tokens only while the clock is behind, even if another is created then", async () => {
    const child = await create({ parentId: (await create()).id });
    now -= 1e9;
    assert.equal((await holder("digest-1")).token, null);
    await create();
    now += 1e9;
    assert.equal((await holder("digest-1")).token?.id, child.id);
  });

  it("lists a token that was made in the future, since it becomes valid later", async () => {
    const { id } = await create();
    now -= 1e9;
    const { tokens } = await h.api.listAccessTokens(make("ListAccessTokensRequest"), h.call);
    assert.deepEqual(
      tokens.map((one) => one.id),
      [id],
    );
  });

  it("ends a token with its parent, does not renew it, and prunes both", async () => {
    const child = await create({ parentId: (await create()).id }, { lifetimeMs: 9000 });
    now += 1000;
    assert.equal((await holder("digest-1")).token, null);
    await refused(create({}, { replacesId: child.id }), "unauthenticated", /expired/);
    await create();
    assert.equal(h.store.view.accessToken.size, 1);
  });

  it("keeps a viewer program's expired token until it has a newer one, without accepting it", async () => {
    const program = (user: string, role: string) =>
      create({ user, purpose: TokenPurpose.PROGRAM, grant: { role, team: "" } });
    const listed = async (expiredViewers: boolean): Promise<readonly string[]> => {
      const request = make("ListAccessTokensRequest", { expiredViewers });
      return (await h.api.listAccessTokens(request, h.call)).tokens.map(({ id }) => id);
    };
    await program("ci", "viewer");
    const last = await program("ci", "viewer");
    await program("deploy", "operator");
    assert.deepEqual(await listed(true), []);
    now += 1000;
    const other = await create();
    assert.deepEqual([await listed(true), await listed(false)], [[last.id], [other.id]]);
    assert.equal(h.store.view.accessToken.size, 2);
    assert.equal((await holder("digest-1")).token, null);
    await program("ci", "operator");
    now += 1000;
    await create();
    assert.equal(h.store.view.accessToken.size, 1);
  });

  it("limits each user's tokens under concurrency, and still renews them", async () => {
    const { id } = await create();
    assert.equal(await successes(110, () => create()), 99);
    await create({}, { replacesId: id });
    await create({ user: "bo" });
  });

  it("ends the oldest login of a program to make room for the next", async () => {
    const { id } = await create({ purpose: TokenPurpose.PROGRAM });
    assert.equal(await successes(101, () => create({ parentId: id })), 101);
    assert.equal((await holder("digest-1")).token, null);
    assert((await holder("digest-2")).token);
  });

  it("stores neither the token nor its role if one of them is invalid", async () => {
    const binds = { role: "viewer", team: "" };
    for (const user of ["", "a\nb", "local"])
      await refused(create({ user }, { binds }), "invalid", /name/);
    for (const lifetimeMs of [0, 1e15])
      await refused(create({}, { binds, lifetimeMs }), "invalid", /lifetime/);
    await refused(create({}, { binds: { ...binds, team: "no" } }), "not-found", /team no/);
    assert.equal(h.store.view.accessToken.size + h.store.view.roleBinding.size, 0);
  });

  it("registers a credential once, and never returns its digest", async () => {
    assert.equal(await successes(5, () => create({}, { digest: "digest-x" })), 1);
    const shown = [
      await create(),
      await holder("digest-x"),
      await h.api.listAccessTokens(make("ListAccessTokensRequest"), h.call),
    ];
    assert.doesNotMatch(JSON.stringify(shown), /digest-/);
  });

  it("removes a user's roles and logins, but not a program of that name", async () => {
    await create({}, { binds: { role: "admin", team: "" } });
    const { id } = await create({
      purpose: TokenPurpose.PROGRAM,
      grant: { role: "viewer", team: "" },
    });
    await h.api.removeSubject({ subject: "user:ada" }, h.call);
    assert.deepEqual(
      [...h.store.view.accessToken.all()].map((one) => one.id),
      [id],
    );
    assert.equal(h.store.view.roleBinding.size, 0);
  });

  it("has one team for a name, and one role for a user in it", async () => {
    assert.equal(await successes(5, () => team("web")), 1);
    await refused(team("Web"), "invalid", /lowercase/);
    await successes(5, () => bind("user:ada", "operator", "web"));
    await bind("user:ada", "viewer", "web");
    await create();
    assert.deepEqual((await holder("digest-0")).grants, [{ role: "viewer", team: "web" }]);
  });

  it("keeps a team that owns something", async () => {
    await team("web");
    const annotations = make("Annotations", { name: "a", labels: { "skep.team": "web" } });
    await h.put("service", make("Service", { id: "s1", spec: aServiceSpec("a", { annotations }) }));
    await refused(
      h.api.removeTeam(make("RemoveTeamRequest", { name: "web" }), h.call),
      "failed-precondition",
      /service a/,
    );
  });
});
