import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { once } from "node:events";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import type { IncomingMessage } from "node:http";
import https from "node:https";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { Authorizer } from "../../api/access/authorizer.ts";
import { send, type Api } from "../../client/api.ts";
import { apiOver } from "../../client/transport/open-api.ts";
import {
  ADDRESSES_MAX,
  FailedLogins,
  FAILURE_WINDOW_MS,
  FAILURES_MAX,
} from "../../dashboard/server/failed-logins.ts";
import type { Swarmd } from "../../node/swarmd.ts";
import { make } from "../../proto/codec.ts";
import { createTestCa } from "../fakes/certificates.ts";
import { openIdentityProvider, type TestProvider } from "../fakes/identity-provider.ts";
import { openLocalSwarmd } from "../fakes/local-swarmd.ts";
import { reservePort } from "../fakes/reserve-port.ts";
import { FakeSwarmNode } from "../fakes/swarm-node.ts";

const ACCOUNTS = {
  ada: { email: "ada@example.com", email_verified: true, groups: ["red", "blue", "chess"] },
  bob: { email: "ada@example.com", email_verified: false, groups: ["red"], roles: "blue" },
  carl: { groups: ["chess"] },
  dana: { groups: ["owners"] },
};
const WHOAMI = "api/skep/v1/whoami";

describe("logging in to the dashboard", () => {
  let dir: string;
  let swarmd: Swarmd;
  let admin: Api;
  let provider: TestProvider;
  let origin: string;
  let material: { ca: string; cert: string; key: string };
  let agent: https.Agent;
  let clients = 1;

  async function start(): Promise<void> {
    swarmd = await openLocalSwarmd(dir, {
      hosts: [`unix://${join(dir, "swarm.sock")}`, "tcp://127.0.0.1:0"],
      tls: { ca: join(dir, "ca"), cert: join(dir, "cert"), key: join(dir, "key") },
      access: join(dir, "access"),
    });
    origin = swarmd.addresses[1]!.replace("tcp", "https");
  }

  before(async () => {
    dir = await mkdtemp(join(tmpdir(), "skep-login-"));
    const {
      roots: ca,
      certificate: cert,
      key,
    } = await (await createTestCa()).issue({ nodeId: "cleo" });
    material = { ca, cert, key };
    const access = `viewer cn=cleo\nviewer name=vera label=a=b token=${createHash("sha256").update("vera").digest("hex")}`;
    for (const [name, text] of Object.entries({ ...material, access }))
      await writeFile(join(dir, name), text);
    await start();
    const endpoint = { kind: "unix", path: join(dir, "swarm.sock"), url: "" } as const;
    admin = apiOver({ endpoint, certificates: undefined }, new AbortController().signal);
    await send(admin, "POST /swarm/init", {
      body: { ListenAddr: "127.0.0.1:0", AdvertiseAddr: "127.0.0.1" },
    });
    for (const Name of ["red", "blue"]) {
      await send(admin, "POST /skep/v1/teams", { body: { Name } });
      await send(admin, "POST /skep/v1/role-bindings", {
        body: { Group: Name, Team: Name, Role: "operator" },
      });
    }
    for (const User of ["vera", "carl", "ada@example.com"])
      await send(admin, "POST /skep/v1/role-bindings", { body: { User, Role: "admin" } });
    await send(admin, "POST /skep/v1/access-port", { body: { Port: await reservePort() } });
    provider = await openIdentityProvider(origin, ACCOUNTS);
    await setProvider();
  });

  // Failures are counted by address, so each test has its own. The certificate must not count for the page.
  beforeEach(() => {
    agent = new https.Agent({
      ...material,
      servername: "cleo",
      keepAlive: true,
      localAddress: `127.0.0.${++clients}`,
    });
  });
  afterEach(() => agent.destroy());

  after(async () => {
    provider?.close();
    await swarmd.stop();
    await rm(dir, { recursive: true });
  });

  const setProvider = (more = {}) =>
    send(admin, "POST /skep/v1/oidc", { body: { ...provider.settings, ...more } });
  const newToken = () =>
    send(admin, "POST /skep/v1/tokens", { body: { Name: "ci", Role: "viewer" } });

  async function begin(path: string, body?: object, headers = {}): Promise<IncomingMessage> {
    const options = {
      agent,
      method: body ? "POST" : "GET",
      headers: { Origin: origin, "Content-Type": "application/json", ...headers },
    };
    const request = https.request(new URL(path, `${origin}/dashboard/`), options);
    return (await once(request.end(JSON.stringify(body)), "response"))[0];
  }

  async function ask(...args: Parameters<typeof begin>) {
    const response = await begin(...args);
    const { statusCode: status, headers } = response;
    const bytes = Buffer.concat(await response.toArray());
    const text = String(headers["content-encoding"] ? gunzipSync(bytes) : bytes);
    return { status, headers, text, json: text.startsWith("{") ? JSON.parse(text) : {} };
  }

  function sessionOf({ headers, text }: Awaited<ReturnType<typeof ask>>) {
    const [, Cookie = "", path = ""] =
      /^(.*?); Path=(.*?);/.exec(headers["set-cookie"]?.[0] ?? "") ?? assert.fail(text);
    return {
      Cookie,
      path,
      who: (more = {}) => ask(path + WHOAMI, undefined, { Cookie, ...more }),
      post: (rest: string, more = {}) => ask(path + rest, {}, { Cookie, ...more }),
    };
  }

  const withToken = async (token: string) => sessionOf(await ask("login", { token }));

  async function bySocket() {
    const link = await send(admin, "POST /skep/v1/dashboard/links", { body: { Origin: origin } });
    return sessionOf(await ask(link.URL));
  }

  async function signIn(account: string, change = (url: string) => url) {
    const { url, verifier } = (await ask("login/provider", {})).json;
    return { verifier, search: await provider.signIn(change(url), account) };
  }

  const atProvider = async (account: string) =>
    sessionOf(await ask("login", await signIn(account)));

  it("sends a secret so that providers which do not decode it understand it", async () => {
    await atProvider("ada");
    assert.equal(provider.credentials.at(-1), "skep:client-s3cret");
  });

  it("asks for the given scopes, and sends the secret as it is told", async () => {
    await setProvider({ Scopes: ["email"], ClientAuth: "post" });
    try {
      const { url } = (await ask("login/provider", {})).json;
      assert.equal(new URL(url).searchParams.get("scope"), "openid email");
      await ask("login", await signIn("ada"));
      assert.deepEqual(provider.credentials.slice(-1), [undefined]);
      await assert.rejects(setProvider({ Scopes: ["a b"] }), /invalid scope/);
      await assert.rejects(setProvider({ ClientAuth: "jwt" }), /use basic or post/);
    } finally {
      await setProvider();
    }
  });

  it("shows the page at a fixed address, and no data without a session", async () => {
    assert.equal(
      (await ask("/", undefined, { Accept: "text/html" })).headers.location,
      "/dashboard/",
    );
    assert.match((await ask("")).text, /<title>Skep/);
    assert.equal((await ask(WHOAMI)).status, 401);
  });

  it("needs both the cookie and the key, which are new at each login", async () => {
    const { Token: token } = await newToken();
    const first = await withToken(` ${token}\n`);
    const answer = await ask("login", { token }, { Cookie: first.Cookie });
    assert.match(
      answer.headers["set-cookie"]![0]!,
      /^__Secure-skep=.*; Path=\/dashboard\/[\w-]{43}\/; Max-Age=43200; HttpOnly; SameSite=Strict; Secure$/,
    );
    const { who, Cookie } = sessionOf(answer);
    assert.equal((await who()).json.Role, "viewer");
    assert.equal((await who({ Cookie: `${Cookie}; skep=other` })).status, 200);
    const asLocal = Cookie + Buffer.from('{"isLocal":true}').toString("base64url");
    for (const other of ["", first.Cookie, asLocal])
      assert.equal((await who({ Cookie: other })).status, 401);
    assert.equal((await ask(WHOAMI, undefined, { Cookie })).status, 401);
    assert.equal((await ask("login", { token: Cookie.split("=")[1] })).status, 401);
  });

  it("refuses other origins, pages without TLS, and invalid requests", async () => {
    const session = await withToken("vera");
    for (const headers of [
      { Origin: "https://127.0.0.1:1" },
      { "Sec-Fetch-Site": "same-site" },
      { Origin: "http://swarm.test", Host: "swarm.test" },
    ]) {
      assert.equal((await ask("login", { token: "vera" }, headers)).status, 403);
      assert.equal((await session.post("logout", headers)).status, 403);
      assert.equal((await session.who(headers)).status, 403);
    }
    for (const token of [7, "x".repeat(20_000)])
      assert.equal((await ask("login", { token })).status, 400);
  });

  it("gives a token of the access file its role there, and not that of a user with its name", async () => {
    const { Name, Role, Label } = (await (await withToken("vera")).who()).json;
    assert.deepEqual([Name, Role, Label], ["vera", "viewer", "a=b"]);
  });

  it("ends a session and its streams at the logout, and with its token", async () => {
    const { Token, ID: id } = await newToken();
    const [revoked, local] = [await withToken(Token), await bySocket()];
    const ends = [];
    for (const { path, Cookie } of [revoked, local])
      ends.push(once((await begin(`${path}api/events`, undefined, { Cookie })).resume(), "error"));
    assert.match((await local.post("logout")).headers["set-cookie"]![0]!, /Max-Age=0/);
    await send(admin, "DELETE /skep/v1/tokens/:id", { id });
    for (const { who } of [revoked, local]) assert.equal((await who()).status, 401);
    await Promise.all(ends);
  });

  it("limits guessing, without locking out the others at that address", async () => {
    const answers = await Promise.all(
      Array.from({ length: FAILURES_MAX + 2 }, () => ask("login", { token: "wrong" })),
    );
    assert.equal(answers.filter(({ status }) => status === 401).length, FAILURES_MAX);
    for (const token of ["vera", `skep_${"0".repeat(64)}`])
      assert.equal((await ask("login", { token })).status, 429);
    for (const { who } of [await withToken((await newToken()).Token), await atProvider("bob")])
      assert.equal((await who()).status, 200);
  });

  it("maps the provider's groups to roles, in the team that the page names", async () => {
    const { who } = await atProvider("ada");
    assert.equal((await who()).json.MustChooseTeam, true);
    const { Name, Role, Team } = (await who({ "Skep-Team": "blue" })).json;
    assert.deepEqual([Name, Role, Team], ["oidc:ada@example.com", "operator", "blue"]);
    assert.equal((await (await atProvider("bob")).who({ "Skep-Team": "blue" })).status, 403);
  });

  it("keeps the provider's users apart from others, and ignores an unverified address", async () => {
    const { Name, DisplayName, Role } = (await (await atProvider("bob")).who()).json;
    assert.deepEqual(
      [Name, DisplayName, Role],
      ["oidc:sub:bob", "oidc:sub:bob (ada@example.com)", "operator"],
    );
    const { Changes } = await send(admin, "GET /skep/v1/changes");
    assert.ok(Changes.some(({ Person }) => Person === "oidc:sub:bob (ada@example.com)"));
    const tokens = await send(admin, "GET /skep/v1/tokens");
    assert.equal(tokens.find((one) => one.Name === Name)?.DisplayName, DisplayName);
    assert.match(
      (await ask("login", await signIn("carl"))).text,
      /oidc:sub:carl \(groups: chess\) has no role/,
    );
    const body = { Name: "oidc:sub:bob", Role: "viewer" } as const;
    await assert.rejects(send(admin, "POST /skep/v1/tokens", { body }), /reserved/);
  });

  it("grants by the chosen claim", async () => {
    assert.equal((await setProvider({ NameClaim: "email" })).NameClaim, "email");
    try {
      assert.equal((await (await atProvider("bob")).who()).json.Name, "oidc:ada@example.com");
    } finally {
      await setProvider();
    }
  });

  it("refuses the code of another login, a wrong nonce, and a used code", async () => {
    const [own, other] = [await signIn("bob"), await signIn("ada")];
    const refusal = async (answer: object) => (await ask("login", answer)).json.message;
    assert.match(await refusal({ ...own, search: other.search }), /"state"/);
    const search = own.search.replace(/code=[^&]+/, /code=[^&]+/.exec(other.search)![0]);
    assert.match(await refusal({ ...own, search }), /invalid_grant/);
    assert.match(
      await refusal(await signIn("bob", (url) => url.replace("nonce=", "nonce=x"))),
      /"nonce"/,
    );
    assert.equal((await ask("login", own)).status, 200);
    assert.match(await refusal(own), /invalid_grant/);
  });

  it("exchanges an invitation once, for a token", async () => {
    const { Token: token } = await send(admin, "POST /skep/v1/invitations", {
      body: { User: "ida", Team: "red" },
    });
    const { json } = await ask("login", { token });
    assert.equal((await (await withToken(json.token)).who()).json.Team, "red");
    assert.equal((await ask("login", { token })).status, 401);
  });

  it("gives a provider's user a login for the CLI, which ends with the session", async () => {
    const { post } = await atProvider("bob");
    assert.equal((await post("invitation", { Cookie: "" })).status, 401);
    const logIn = (text: string) => ask("/skep/v1/login", {}, { Authorization: `Bearer ${text}` });
    const { Grants, Token } = (await logIn((await post("invitation")).json.text)).json;
    assert.deepEqual(Grants, [{ Role: "operator", Team: "red" }]);
    await post("logout");
    assert.equal((await logIn(Token)).status, 401);
    assert.match((await (await withToken("vera")).post("invitation")).text, /not managed/);
  });

  it("gives a provider's admin no program token, which would outlast their removal there", async () => {
    const binding = { Group: "owners", Role: "admin" } as const;
    await send(admin, "POST /skep/v1/role-bindings", { body: binding });
    const { post, who, path, Cookie } = await atProvider("dana");
    const bearer = (text: string) => ({ Authorization: `Bearer ${text}` });
    const invitation = (await post("invitation")).json.text;
    const { Token } = (await ask("/skep/v1/login", {}, bearer(invitation))).json;
    const body = { Name: "kept", Role: "admin" };
    for (const { status, text } of [
      await ask(`${path}api/skep/v1/tokens`, body, { Cookie }),
      await ask("/skep/v1/tokens", body, bearer(Token)),
    ]) {
      assert.equal(status, 403, text);
      assert.match(text, /identity provider.*swarm access invite NAME --role admin/);
    }
    const { Role, Allowed } = (await who()).json;
    assert.deepEqual([Role, Allowed.includes("POST /skep/v1/tokens")], ["admin", false]);
  });

  it("checks the provider's settings, and never shows its secret", async () => {
    const { Issuer, ClientSecret } = provider.settings;
    await assert.rejects(setProvider({ CACert: "" }), /certificate/);
    await assert.rejects(setProvider({ CACert: material.cert + material.key }), /invalid CA/);
    await assert.rejects(
      setProvider({ Issuer: Issuer.replace("https", "http") }),
      /invalid issuer/,
    );
    await assert.rejects(setProvider({ Issuer: `${Issuer}/other` }), /404/);
    await assert.rejects(setProvider({ Origin: "http://swarm.test" }), /use https/);
    await assert.rejects(
      setProvider({ ClientSecret: "old" }),
      /refuses the client skep: invalid_client/,
    );
    assert.equal((await (await atProvider("ada")).who()).status, 200);
    const shown = [
      await setProvider(),
      await send(admin, "GET /skep/v1/oidc"),
      await send(admin, "GET /skep/v1/changes"),
      await ask("login"),
      await ask("login/provider", {}),
    ];
    assert.ok(!JSON.stringify(shown).includes(ClientSecret));
  });

  it("ends the provider's sessions when it is replaced or removed, but not when it is down", async () => {
    const old = await atProvider("bob");
    await setProvider({ GroupsClaim: "roles" });
    assert.equal((await old.who()).status, 401);
    const { who } = await atProvider("bob");
    provider.close();
    assert.equal((await who()).json.Team, "blue");
    await send(admin, "DELETE /skep/v1/oidc");
    assert.equal((await who()).status, 401);
    assert.equal((await ask("login/provider", {})).status, 404);
  });

  it("stores the session of a certificate's link, with its role", async () => {
    const link = await ask("/skep/v1/dashboard/links", { Origin: origin });
    assert.equal((await sessionOf(await ask(link.json.URL)).who()).json.Role, "viewer");
    assert.equal((await ask(link.json.URL)).status, 404);
    const tokens = await send(admin, "GET /skep/v1/tokens");
    assert.equal(tokens.find(({ Name }) => Name === "cleo")?.Purpose, "session");
  });
});

describe("a session on a manager without an access file", () => {
  it("has no role if another manager's file has given it one", async () => {
    const holder = { token: make("AccessToken"), grants: [{ role: "admin", team: "" }] };
    const control = () => ({ getTokenHolder: async () => holder });
    const authorizer = new Authorizer(undefined, { node: new FakeSwarmNode(), control } as never);
    const certificate = { cn: "cleo", ous: [] };
    for (const login of [{ certificate }, { tokenDigest: "0".repeat(64) }])
      await assert.rejects(authorizer.personInSession("", login), { status: 403 });
    assert.equal(
      (await authorizer.personInSession("", { certificate, isUnlisted: true })).role,
      "admin",
    );
  });
});

describe("the count of failed logins", () => {
  it("ignores successes, is bounded, and expires", () => {
    let nowMs = 0;
    const failures = new FailedLogins({ monotonic: () => nowMs });
    for (let n = 0; n <= FAILURES_MAX; n++) failures.attempt("a")!();
    for (let n = 0; n < FAILURES_MAX; n++) assert.ok(failures.attempt("a"));
    for (let n = 1; n < ADDRESSES_MAX; n++) assert.ok(failures.attempt(String(n)));
    assert.ok(!failures.attempt("a") && !failures.attempt("b"));
    nowMs = FAILURE_WINDOW_MS;
    assert.ok(failures.attempt("a") && failures.attempt("b"));
  });
});
