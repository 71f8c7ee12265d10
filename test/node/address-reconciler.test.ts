import assert from "node:assert/strict";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { call } from "../../tools/demo/api.ts";
import type { Swarmd } from "../../node/swarmd.ts";
import { eventually } from "../fakes/eventually.ts";
import { openLocalSwarmd } from "../fakes/local-swarmd.ts";
import { AT_OWN_ADDRESS, OWN_ADDRESS, serveTcp } from "../fakes/loopback.ts";
import { errorWith } from "../assert-error.ts";

const CALL_LIMIT_MS = 100_000;
const OTHER_ADDRESS = OWN_ADDRESS.replace(/^127\.(\d+)/, (_, part) => `127.${Number(part) - 64}`);
/** Reserved for documentation (RFC 5737), so no machine has it. */
const ABSENT = "198.51.100.77";

describe("a manager whose address changes", () => {
  const { signal } = new AbortController();
  let dir: string;
  let swarmd: Swarmd;
  let nodeId: string;
  const ask = (method: "GET" | "POST", path: string, body?: unknown): Promise<unknown> =>
    call(join(dir, "swarm.sock"), method, path, body, CALL_LIMIT_MS);
  const move = (body: object): Promise<unknown> => ask("POST", "/skep/v1/addresses", body);
  const leadsAt = (host: string): Promise<boolean> =>
    eventually(`it leads at ${host}`, () => {
      const { manager, saved } = swarmd.node.member ?? {};
      const [self] = manager?.raft.status().members ?? [];
      const isThere = [self?.addr, self?.controlAddr].every((at) => at?.startsWith(`${host}:`));
      return saved?.nodeId === nodeId && manager?.isLeading === true && isThere;
    });

  before(async () => {
    dir = await mkdtemp(join(tmpdir(), "skep-moved-"));
    swarmd = await openLocalSwarmd(dir);
    nodeId = (await ask("POST", "/swarm/init", AT_OWN_ADDRESS)) as string;
    await ask("POST", "/configs/create", { Name: "kept", Data: "eA==" });
  });

  after(async () => {
    await swarmd.stop();
    await rm(dir, { recursive: true });
  });

  it("keeps its old address if it cannot listen on the new one", async () => {
    await assert.rejects(
      move({ AdvertiseAddr: ABSENT }),
      errorWith({ mentions: [ABSENT, "--listen-addr", "0.0.0.0"] }),
    );
    await using _ = await serveTcp(OTHER_ADDRESS, () => {}, swarmd.node.member?.saved.listen.port);
    await assert.rejects(move({ AdvertiseAddr: OTHER_ADDRESS }), /keeps its former addresses/);
    await leadsAt(OWN_ADDRESS);
  });

  it("waits for a missing address, and can be moved meanwhile without losing state", async () => {
    await swarmd.stop();
    const file = join(dir, "node.json");
    await writeFile(file, (await readFile(file, "utf8")).replaceAll(OWN_ADDRESS, ABSENT));
    swarmd = await openLocalSwarmd(dir, { metricsAddr: `${ABSENT}:9323` });
    await swarmd.node.resume(signal);
    assert.equal(swarmd.node.localState().state, "pending");
    await assert.rejects(ask("GET", "/nodes"), /waits for its listen address 198\.51\.100\.77/);
    assert.deepEqual(swarmd.node.addressState().awaited, [
      { flag: "--metrics-addr", address: ABSENT },
    ]);
    const moved = await move({ AdvertiseAddr: OTHER_ADDRESS });
    const SoleManagerAddr = swarmd.node.member?.manager?.controlAddr;
    assert.deepEqual(moved, { Connected: true, SoleManagerAddr, ForeignAddresses: [] });
    await leadsAt(OTHER_ADDRESS);
    await ask("GET", "/configs/kept");
    assert.equal(JSON.parse(await readFile(file, "utf8")).listen.host, OTHER_ADDRESS);
  });
});
