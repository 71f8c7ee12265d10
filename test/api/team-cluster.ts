import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import tls from "node:tls";
import { send, type Api, type Call } from "../../client/api.ts";
import { apiOver } from "../../client/transport/open-api.ts";
import { linked } from "../../lib/abort.ts";
import type { Logger } from "../../lib/log.ts";
import type { Role } from "../../contract/routes/route.ts";
import { createTestCa } from "../fakes/certificates.ts";
import { PocketCluster } from "./pocket-cluster.ts";

/** A {@link PocketCluster} with the teams red and blue, and a managed TLS port. */
export async function openTeamCluster(log?: Logger) {
  const directory = await mkdtemp(join(tmpdir(), "skep-teams-"));
  const path = join(directory, "s.sock");
  const cluster = await PocketCluster.open(path, log);
  const life = linked(new AbortController().signal);
  const ca = await createTestCa();
  const { certificate: cert, key } = await ca.issue({ nodeId: "server" });
  const material = { ca: ca.root.certificate, cert, key };
  await cluster.server.listen("tcp://127.0.0.1:0", { ...material, isManaged: true });
  const port = Number(new URL(cluster.server.addresses[1]!).port);
  const target = { endpoint: { kind: "unix", path, url: path }, certificates: undefined } as const;
  const admin = apiOver(target, life.signal);
  await send(admin, "POST /swarm/init", { body: { ListenAddr: "127.0.0.1:2377" } });
  for (const Name of ["red", "blue"]) await send(admin, "POST /skep/v1/teams", { body: { Name } });

  /** A client of the TLS port. It also has a certificate of the port's CA, which must not count. */
  function clientWith(token: string | undefined, team?: string): Api {
    const connect = () =>
      tls.connect({ ...material, host: "127.0.0.1", port, checkServerIdentity: () => undefined });
    const api = apiOver({ ...target, connect }, life.signal);
    const headers = {
      ...(token && { Authorization: `Bearer ${token}` }),
      ...(team && { "Skep-Team": team }),
    };
    const signed = (call: Call): Call => ({ ...call, headers: { ...headers, ...call.headers } });
    return {
      ...api,
      request: (call) => api.request(signed(call)),
      stream: (call) => api.stream(signed(call)),
      upgrade: (call) => api.upgrade(signed(call)),
    };
  }

  return {
    cluster,
    admin,
    clientWith,
    /** A client with a new token, which is named `ROLE-TEAM`. */
    async as(Role: Role, Team?: string): Promise<Api> {
      const body = { Name: `${Role}-${Team ?? "all"}`, Role, Team };
      return clientWith((await send(admin, "POST /skep/v1/tokens", { body })).Token);
    },
    async close(): Promise<void> {
      life.abort();
      await cluster.close();
      await rm(directory, { recursive: true, force: true });
    },
  };
}

export type TeamCluster = Awaited<ReturnType<typeof openTeamCluster>>;
