import assert from "node:assert/strict";
import { once } from "node:events";
import https from "node:https";
import { text } from "node:stream/consumers";
import { send } from "../../client/api.ts";
import { reservePort } from "../fakes/reserve-port.ts";
import { skipWhere } from "../skip-where.ts";
import { until } from "../system/cluster.ts";
import { ADA, missingForGitea, startGitea, type Gitea } from "./gitea.ts";
import { openLoginSwarm, type LoginSwarm, type Settings } from "./login-swarm.ts";

describe("logging in at a real Gitea", function () {
  this.timeout(120_000);
  const cookies = new Map<string, string>();
  let gitea: Gitea | undefined;
  let swarm: LoginSwarm;
  let settings: Settings;
  let issuer: string;
  let ca: string;

  async function ask(url: string, body?: string, headers = {}) {
    const request = https.request(new URL(url, issuer), {
      ca,
      agent: false,
      method: body === undefined ? "GET" : "POST",
      headers: {
        Cookie: [...cookies.values()].join("; "),
        "Content-Type": "application/x-www-form-urlencoded",
        ...headers,
      },
    });
    const [response] = await once(request.end(body), "response");
    for (const line of response.headers["set-cookie"] ?? [])
      cookies.set(line.split("=")[0], line.split(";")[0]);
    return {
      location: response.headers.location as string | undefined,
      text: await text(response),
    };
  }

  async function create(path: string, body: object) {
    const headers = {
      Authorization: `Basic ${btoa(`${ADA.name}:${ADA.password}`)}`,
      "Content-Type": "application/json",
    };
    return JSON.parse((await ask(`/api/v1/${path}`, JSON.stringify(body), headers)).text);
  }

  /** Sends the hidden fields of `page` to `action`. */
  function submit(page: string, action: string, fields: Record<string, string>) {
    const form = new URLSearchParams(fields);
    for (const [, name, value] of page.matchAll(/type="hidden" name="(\w+)" value="([^"]*)"/g))
      form.set(name!, value!);
    return ask(action, form.toString());
  }

  async function signIn(url: string): Promise<string> {
    const page = await ask(url);
    // Gitea asks for consent only once.
    const { location } = page.location
      ? page
      : await submit(page.text, "/login/oauth/grant", { granted: "true" });
    return new URL(location!).search;
  }

  before(async function () {
    skipWhere(this, missingForGitea());
    gitea = await startGitea({
      name: "localhost",
      address: "127.0.0.1",
      port: await reservePort(),
    });
    ({ issuer, ca } = gitea);
    const form = await until("Gitea answers", () => ask("/user/login").catch(() => undefined));
    await submit(form.text, "/user/login", { user_name: ADA.name, password: ADA.password });
    swarm = await openLoginSwarm();
    await create("orgs", { username: "web" });
    const client = await create("user/applications/oauth2", {
      name: "Skep",
      confidential_client: true,
      redirect_uris: [`${swarm.Origin}/dashboard/callback`],
    });
    settings = {
      Issuer: issuer,
      ClientID: client.client_id,
      ClientSecret: client.client_secret,
      CACert: ca,
    };
  });

  after(async () => {
    await swarm?.close();
    await gitea?.close();
  });

  it("refuses a wrong ID or secret", async () => {
    await assert.rejects(
      swarm.set({ ...settings, ClientID: "other" }),
      /refuses the client other: invalid_client/,
    );
    await assert.rejects(swarm.set({ ...settings, ClientSecret: "old" }), /invalid client secret/);
  });

  it("names the user and their groups, with the defaults", async () => {
    assert.doesNotMatch(String((await swarm.set(settings)).Untested), /secret/);
    await assert.rejects(
      swarm.logIn(signIn),
      /oidc:ada@example.com \(groups: web, web:owners\) has no role/,
    );
    await send(swarm.admin, "POST /skep/v1/role-bindings", {
      body: { Group: "web", Role: "viewer" },
    });
    const { Name, Role } = await swarm.logIn(signIn);
    assert.deepEqual([Name, Role], ["oidc:ada@example.com", "viewer"]);
  });

  it("takes another claim and method", async () => {
    await swarm.set({ ...settings, NameClaim: "preferred_username", ClientAuth: "post" });
    assert.equal((await swarm.logIn(signIn))["Name"], "oidc:ada");
  });
});
