import assert from "node:assert/strict";
import {
  ACTIVITY_INTERVAL_MS,
  SESSION_IDLE_MS,
  SESSION_LIFETIME_MS,
} from "../../../contract/dashboard-login.ts";
import { make } from "../../../proto/codec.ts";
import { ReadConsistency, TokenPurpose } from "../../../proto/generated.ts";
import { SimClock } from "../../fakes/sim-clock.ts";
import { ControlHarness } from "./harness.ts";

describe("control: the identity provider and sessions", () => {
  it("keeps the client's secret out of watches", async () => {
    const { api, call } = new ControlHarness();
    const watching = api.watch(make("WatchRequest"), call)[Symbol.asyncIterator]();
    await watching.next();
    const spec = make("IdentityProviderSpec", { clientId: "the-client" });
    await api.setIdentityProvider({ spec, clientSecret: "s3cret" }, call);
    const event = JSON.stringify(await watching.next());
    assert.match(event, /the-client/);
    assert.doesNotMatch(event, /s3cret/);
  });

  it("replaces a user's oldest session with their 101st", async () => {
    const { api, call } = new ControlHarness();
    const spec = make("AccessTokenSpec", { user: "ada", purpose: TokenPurpose.SESSION });
    for (let n = 1; n <= 101; n++)
      await api.createAccessToken(
        make("CreateAccessTokenRequest", { spec, digest: `${n}`, lifetimeMs: 3_600_000 }),
        call,
      );
    const find = async (digest: string) =>
      (await api.getTokenHolder({ digest, consistency: ReadConsistency.LOCAL }, call)).token;
    assert.equal(await find("1"), null);
    assert.ok((await find("2")) && (await find("101")));
  });

  async function openSession() {
    const clock = new SimClock();
    const { api, call, store } = new ControlHarness({ clock });
    const create = async (digest: string, purpose: TokenPurpose, parentId = "") => {
      const spec = make("AccessTokenSpec", { user: "ada", purpose, parentId });
      const wanted = { spec, digest, lifetimeMs: SESSION_LIFETIME_MS };
      return (await api.createAccessToken(make("CreateAccessTokenRequest", wanted), call)).token!
        .id;
    };
    const id = await create("session", TokenPurpose.SESSION);
    const consistency = ReadConsistency.LOCAL;
    return {
      clock,
      id,
      create,
      version: () => store.view.accessToken.get(id)!.meta!.version,
      touch: () => api.touchSession({ id }, call),
      works: async (digest: string) =>
        !!(await api.getTokenHolder({ digest, consistency }, call)).token,
      listed: async () =>
        (await api.listAccessTokens({ consistency, expiredViewers: false }, call)).tokens.length,
    };
  }

  it("ends an idle session for good, but not its command line's login or a program's token", async () => {
    const { clock, id, create, touch, works, listed } = await openSession();
    await create("login", TokenPurpose.LOGIN, id);
    await create("program", TokenPurpose.PROGRAM);
    await clock.advance(SESSION_IDLE_MS - 1);
    assert.ok(await works("session"));
    await clock.advance(1);
    await touch();
    assert.ok(!(await works("session")));
    assert.ok((await works("login")) && (await works("program")));
    assert.equal(await listed(), 2);
  });

  it("lets no session or token last longer because it was made while the clock was ahead", async () => {
    const { clock, create, works } = await openSession();
    await create("program", TokenPurpose.PROGRAM);
    clock.set(-SESSION_IDLE_MS);
    assert.deepEqual([await works("session"), await works("program")], [false, true]);
    clock.set(-SESSION_LIFETIME_MS);
    assert.ok(!(await works("program")));
  });

  it("keeps an active session until its lifetime ends, with few writes", async () => {
    const { clock, version, touch, works } = await openSession();
    const first = version();
    await clock.advance(ACTIVITY_INTERVAL_MS / 2 - 1);
    await touch();
    assert.deepEqual(version(), first);
    for (let ms = 0; ms < SESSION_LIFETIME_MS; ms += SESSION_IDLE_MS / 2) {
      assert.ok(await works("session"));
      await clock.advance(SESSION_IDLE_MS / 2);
      await touch();
    }
    assert.ok(!(await works("session")));
  });
});
