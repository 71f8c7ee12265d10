import assert from "node:assert/strict";
import type { Api, Call } from "../../../client/api.ts";
import type { HostWork } from "../../../client/hosts/until.ts";
import { prepareEncryption, type UpgradedHost } from "../../../client/hosts/upgrade-encryption.ts";
import { VERSION_LABEL } from "../../../contract/api/extensions.ts";
import { failedPrecondition } from "../../../lib/errors.ts";
import { SimClock } from "../../fakes/sim-clock.ts";

/** Prepares two nodes, of which `b` lacks WireGuard. */
async function prepare({ version = "0.6.0", Swarm = {}, Options = {}, isOffline = false }) {
  const [warnings, scripts]: [string[], string[]] = [[], []];
  const run = async (script: string): Promise<string> => {
    if (isOffline) throw failedPrecondition("no mirror");
    scripts.push(script);
    return "";
  };
  const hosts = ["a", "b"].map((Hostname) => ({
    node: { Description: { Hostname, Engine: { Labels: { [VERSION_LABEL]: version } } } },
    host: { run },
    facts: { packageManager: "apt", missingWireguard: Hostname === "b" ? ["wg"] : [] },
  })) as unknown as readonly UpgradedHost[];
  const request = async ({ path }: Call): Promise<unknown> =>
    path === "/info" ? { Swarm } : [{ Name: "secret", Driver: "overlay", Options }];
  const onWarning = (text: string): void => void warnings.push(text);
  const work = { clock: new SimClock(), onStep() {}, onWarning } as unknown as HostWork;
  const isInterrupted = await prepareEncryption(work, { request } as Api, hosts);
  return { isInterrupted, text: warnings.join("\n"), scripts };
}

describe("an upgrade to WireGuard", () => {
  const Options = { encrypted: "" };

  it("names the port, and installs the package without a kernel", async () => {
    const { isInterrupted, text, scripts } = await prepare({});
    assert.match(text, /Open UDP port 4790/);
    assert.equal(isInterrupted, false);
    assert.equal(scripts.length, 1);
    assert.match(scripts[0] ?? "", /apt install wireguard-tools .*--no-install-recommends/);
  });

  it("names the overlays that it interrupts", async () => {
    const { isInterrupted, text } = await prepare({ Options });
    assert.match(text, /overlays secret are interrupted.*never sent as plain text/);
    assert.ok(isInterrupted);
  });

  it("goes on without the package, unless such an overlay would stay interrupted", async () => {
    const advice = /b: it cannot encrypt[^]*Next: apt install wireguard-tools/;
    assert.match((await prepare({ isOffline: true })).text, advice);
    await assert.rejects(prepare({ isOffline: true, Options }), advice);
  });

  it("does nothing where encryption is switched off", async () => {
    const found = await prepare({ version: "0.7.0", Swarm: { OverlayEncryption: "off" } });
    assert.deepEqual(found, { isInterrupted: false, text: "", scripts: [] });
  });
});
