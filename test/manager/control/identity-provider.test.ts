import assert from "node:assert/strict";
import { make } from "../../../proto/codec.ts";
import { ReadConsistency, TokenPurpose } from "../../../proto/generated.ts";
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
});
