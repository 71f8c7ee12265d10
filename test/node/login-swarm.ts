import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { send } from "../../client/api.ts";
import { apiOver } from "../../client/transport/open-api.ts";
import type { IdentityProviderRequest } from "../../contract/api/oidc-types.ts";
import { openLocalSwarmd } from "../fakes/local-swarmd.ts";
import { reservePort } from "../fakes/reserve-port.ts";

export type Settings = Omit<IdentityProviderRequest, "Origin">;

/** A manager with a dashboard, at which people log in through a provider. */
export async function openLoginSwarm() {
  const dir = await mkdtemp(join(tmpdir(), "skep-provider-"));
  const dashboardAddr = `127.0.0.1:${await reservePort()}`;
  const Origin = `http://${dashboardAddr}`;
  const swarmd = await openLocalSwarmd(dir, { dashboardAddr });
  const endpoint = { kind: "unix", path: join(dir, "swarm.sock"), url: "" } as const;
  const admin = apiOver({ endpoint, certificates: undefined }, new AbortController().signal);
  await send(admin, "POST /swarm/init", {
    body: { ListenAddr: "127.0.0.1:0", AdvertiseAddr: "127.0.0.1" },
  });

  async function ask(path: string, body?: object, Cookie = "") {
    const response = await fetch(`${Origin}/dashboard/${path}`, {
      method: body ? "POST" : "GET",
      headers: { Origin, Cookie, "Content-Type": "application/json" },
      body: JSON.stringify(body),
    });
    const json = (await response.json()) as Record<string, string>;
    if (!response.ok) throw new Error(json["message"]);
    return { json, cookie: response.headers.get("set-cookie")?.split(";")[0] };
  }

  return {
    dir,
    admin,
    Origin,
    set: (settings: Settings) =>
      send(admin, "POST /skep/v1/oidc", { body: { ...settings, Origin } }),
    /** `signIn` is the browser at the provider. Returns the answer of `whoami`. */
    async logIn(signIn: (url: string) => string | Promise<string>) {
      const { url, verifier } = (await ask("login/provider", {})).json;
      const { json, cookie } = await ask("login", { verifier, search: await signIn(url!) });
      return (await ask(`${json["key"]}/api/skep/v1/whoami`, undefined, cookie)).json;
    },
    async close(): Promise<void> {
      await swarmd.stop();
      await rm(dir, { recursive: true });
    },
  };
}

export type LoginSwarm = Awaited<ReturnType<typeof openLoginSwarm>>;
