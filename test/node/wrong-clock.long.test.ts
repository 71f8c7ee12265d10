import assert from "node:assert/strict";
import { createPrivateKey, X509Certificate } from "node:crypto";
import { mkdtemp, readFile, rename, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseIdentity } from "../../ca/identity.ts";
import { createRoot, type SigningRoot } from "../../ca/root.ts";
import { extension, signCertificate, subjectKeyId } from "../../ca/x509.ts";
import type { Health } from "../../contract/api/skep-types.ts";
import { sleep, systemClock, type Clock } from "../../lib/clock.ts";
import { element, issuerNamesOf, sequence, TAG } from "../../lib/der.ts";
import { systemRandom } from "../../lib/random.ts";
import { DATE_RETRY_MS } from "../../node/local-node.ts";
import type { Swarmd } from "../../node/swarmd.ts";
import { call } from "../../tools/demo/api.ts";
import { ageCertificate, storedCluster } from "../fakes/aged-certificate.ts";
import { eventually } from "../fakes/eventually.ts";
import { openLocalSwarmd } from "../fakes/local-swarmd.ts";
import { AT_OWN_ADDRESS } from "../fakes/loopback.ts";

const { signal } = new AbortController();
const CALL_LIMIT_MS = 100_000;
const YEAR_MS = 365 * 24 * 3_600_000;
const AHEAD: Clock = { ...systemClock, now: () => systemClock.now() + 2 * YEAR_MS };

interface Swarm {
  readonly Version: { readonly Index: number };
  readonly Spec: object;
  readonly JoinTokens: { readonly Worker: string };
}

/** A root as 0.6.0 made it with a clock that was two years ahead. */
async function earlyRoot(): Promise<SigningRoot> {
  const { certificate, key } = await createRoot({ clock: AHEAD, random: systemRandom });
  const names = issuerNamesOf(new X509Certificate(certificate));
  const isCa = extension("2.5.29.19", sequence(element(TAG.boolean, Uint8Array.of(0xff))), true);
  const content = {
    ...names,
    notBeforeMs: AHEAD.now() - YEAR_MS,
    notAfterMs: AHEAD.now() + 20 * YEAR_MS,
    extensions: [isCa, subjectKeyId(names.publicKey)],
  };
  const issuer = { name: names.name, key: createPrivateKey(key) };
  return { key, certificate: await signCertificate(content, issuer, systemRandom) };
}

describe("a swarm that was made while the clock was two years ahead", () => {
  let dir: string;
  const running = new Map<string, Swarmd>();
  const api = <T>(name: string, method: "GET" | "POST", path: string, body?: unknown): Promise<T> =>
    call<T>(join(dir, name, "swarm.sock"), method, path, body, CALL_LIMIT_MS);

  async function start(name: string, clock = systemClock): Promise<void> {
    const swarmd = await openLocalSwarmd(
      join(dir, name),
      { hostname: name },
      { clock, seed: name },
    );
    running.set(name, swarmd);
    await swarmd.node.resume(signal);
  }

  async function stop(name: string): Promise<void> {
    await running.get(name)?.stop();
    running.delete(name);
  }

  async function initAhead(Spec: object = {}): Promise<void> {
    await start("m", AHEAD);
    await api("m", "POST", "/swarm/init", { ...AT_OWN_ADDRESS, Spec });
    await stop("m");
    await start("m");
  }

  async function joinWorker(): Promise<void> {
    const { JoinTokens } = await api<Swarm>("m", "GET", "/swarm");
    const info = await api<{ Swarm: { RemoteManagers: { Addr: string }[] } }>("m", "GET", "/info");
    const RemoteAddrs = info.Swarm.RemoteManagers.map(({ Addr }) => Addr);
    const request = { ...AT_OWN_ADDRESS, RemoteAddrs, JoinToken: JoinTokens.Worker };
    await api("w", "POST", "/swarm/join", request);
  }

  async function early(): Promise<Health["Findings"][number] | undefined> {
    const { Findings } = await api<Health>("m", "GET", "/skep/v1/health?fresh=true");
    return Findings.find(({ Code }) => Code === "certificate-not-yet-valid");
  }

  beforeEach(async () => {
    dir = await mkdtemp(join(tmpdir(), "skep-clock-"));
  });

  afterEach(async () => {
    for (const name of [...running.keys()].reverse()) await stop(name);
    await rm(dir, { recursive: true });
  });

  it("takes a new node, and replaces a worker's certificate from that time", async () => {
    await initAhead();
    await start("w");
    await joinWorker();
    await stop("w");
    await stop("m");
    await ageCertificate(join(dir, "w"), await storedCluster(join(dir, "m")), null, AHEAD);
    await start("m");
    await start("w");
    await eventually("the worker has a valid certificate", async () => {
      const pem = await readFile(join(dir, "w", "certificates", "swarm-node.crt"), "utf8");
      return parseIdentity(pem).notBeforeMs < systemClock.now();
    });
    await eventually("no certificate is named", async () => !(await early()));
  });

  it("starts a manager that cannot certify itself as soon as its clock is corrected", async () => {
    await start("m");
    await api("m", "POST", "/swarm/init", AT_OWN_ADDRESS);
    await stop("m");
    // Like a manager that was just promoted, it has no Raft state with its own record.
    await rename(join(dir, "m", "raft"), join(dir, "raft"));
    let clock = AHEAD;
    await start("m", { ...systemClock, now: () => clock.now() });
    const local = () => running.get("m")!.node.localState();
    assert.match(local().error, /^this machine's clock says .* If the clock is wrong, .* leave/);
    await rename(join(dir, "raft"), join(dir, "m", "raft"));
    clock = systemClock;
    await eventually("it has started", () => local().state === "active");
  });

  it("does not start that manager once it has begun to leave", async () => {
    await start("m");
    await api("m", "POST", "/swarm/init", AT_OWN_ADDRESS);
    await stop("m");
    await rename(join(dir, "m", "raft"), join(dir, "raft"));
    let clock = AHEAD;
    await start("m", { ...systemClock, now: () => clock.now() });
    await rename(join(dir, "raft"), join(dir, "m", "raft"));
    await writeFile(join(dir, "m", "leaving"), "");
    clock = systemClock;
    await sleep(systemClock, 1.5 * DATE_RETRY_MS, signal);
    assert.equal(running.get("m")!.node.localState().state, "error");
  });

  it("names a root that is not valid yet, and takes a new node after the advised rotation", async () => {
    const { certificate, key } = await earlyRoot();
    await initAhead({ CAConfig: { SigningCACert: certificate, SigningCAKey: key } });
    await eventually("it is named", async () =>
      (await early())?.Next.endsWith("swarm ca --rotate"),
    );
    await start("w");
    await assert.rejects(joinWorker(), /not valid yet, .* swarm doctor/);
    const { Version, Spec } = await api<Swarm>("m", "GET", "/swarm");
    const rotated = { ...Spec, CAConfig: { ForceRotate: 1 } };
    await api("m", "POST", `/swarm/update?version=${Version.Index}`, rotated);
    await eventually("the finding has ended", async () => !(await early()));
    await joinWorker();
  });
});
