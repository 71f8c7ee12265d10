import assert from "node:assert/strict";
import { send } from "../../client/api.ts";
import { openKnownProvider, PROVIDERS, type Behaviour } from "../fakes/known-providers.ts";
import { reservePort } from "../fakes/reserve-port.ts";
import { openLoginSwarm, type LoginSwarm, type Settings } from "./login-swarm.ts";
import { errorWith } from "../assert-error.ts";

const { Google, GitLab, "Entra ID": Entra, Authentik, Keycloak } = PROVIDERS;

/** The provider, more settings, and the user's displayed name and role. Ada's address has the role admin. */
const LOGINS: readonly (readonly [keyof typeof PROVIDERS, Partial<Settings>, string])[] = [
  ["Google", {}, "oidc:ada@example.com admin"],
  ["GitLab", {}, "oidc:ada@example.com admin"],
  ["GitLab", { NameClaim: "sub" }, "oidc:sub:7 (ada@example.com) viewer"],
  ["Entra ID", {}, "oidc:sub:7 (ada@corp.example) viewer"],
  ["Entra ID", { NameClaim: "preferred_username" }, "oidc:ada@corp.example viewer"],
  ["Authentik", {}, "oidc:sub:7 (ada) viewer"],
  ["Authentik", { NameClaim: "email" }, "oidc:ada@example.com admin"],
  ["Keycloak", { Scopes: ["email"] }, "oidc:ada@example.com admin"],
];

describe("stand-ins for well-known identity providers", () => {
  let swarm: LoginSwarm;
  let provider: Awaited<ReturnType<typeof openKnownProvider>>;

  before(async () => {
    swarm = await openLoginSwarm();
    provider = await openKnownProvider();
    const grants = [
      { Group: "dev", Role: "viewer" },
      { User: "oidc:ada@example.com", Role: "admin" },
    ] as const;
    for (const body of grants) await send(swarm.admin, "POST /skep/v1/role-bindings", { body });
  });

  after(async () => {
    provider.close();
    await swarm.close();
  });

  const set = (behaviour: Behaviour, more: Partial<Settings> = {}) =>
    swarm.set({ ...provider.act(behaviour), ...more });
  const logIn = () => swarm.logIn((url) => provider.signIn(url));

  for (const [name, more, expected] of LOGINS)
    it(`logs in at ${name} with ${JSON.stringify(more)}`, async () => {
      await set(PROVIDERS[name], more);
      const { Name, DisplayName = Name, Role } = await logIn();
      assert.equal(`${DisplayName} ${Role}`, expected);
    });

  it("refuses a wrong client or secret, and keeps the old setting", async () => {
    const { Issuer } = await set(Entra);
    await assert.rejects(
      set(Entra, { ClientID: "other" }),
      /refuses the client other: .*AADSTS700016/,
    );
    for (const one of [Google, Authentik, Keycloak])
      await assert.rejects(
        set(one, { ClientSecret: "old" }),
        /refuses the client skep: .*Check its ID/,
      );
    const stored = await send(swarm.admin, "GET /skep/v1/oidc");
    assert.deepEqual([stored.Issuer, stored.ClientID], [Issuer, "skep"]);
  });

  it("says what it could not test", async () => {
    assert.doesNotMatch(String((await set(Google)).Untested), /secret/);
    const { Untested } = await set(Entra, { ClientSecret: "old", NameClaim: "upn" });
    assert.match(
      String(Untested),
      /redirect URI.*cannot edit their upn.*the secret.*AADSTS9002313/,
    );
  });

  it("refuses a method that the provider does not understand", async () => {
    const literal = { ...GitLab, secret: "a+b=" };
    await assert.rejects(set(literal), /try --client-auth post/);
    await set(literal, { ClientAuth: "post" });
    assert.equal((await logIn())["Role"], "admin");
  });

  it("names the provider's own issuer, and a token endpoint that is down", async () => {
    const Issuer = provider.act(Authentik).Issuer.slice(0, -1);
    await assert.rejects(set(Authentik, { Issuer }), /it calls itself https:\S+\/skep\//);
    const tokenEndpoint = `https://127.0.0.1:${await reservePort()}/token`;
    await assert.rejects(set({ ...Google, tokenEndpoint }), /token endpoint: .*ECONNREFUSED/);
  });

  it("tells a user with too many groups so", async () => {
    await set({ ...Entra, idToken: { _claim_names: { groups: "src1" } } });
    await assert.rejects(logIn(), /oidc:sub:7 \(groups: too many/);
  });

  it("refuses a chosen claim that is missing, or poses as a subject", async () => {
    for (const idToken of [{}, { upn: "sub:8" }]) {
      await set({ ...Entra, idToken }, { NameClaim: "upn" });
      await assert.rejects(logIn(), errorWith({ mentions: ["claim upn", "--name-claim"] }));
    }
  });
});
