import assert from "node:assert/strict";
import { execFileSync, spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createCsr } from "../../../ca/csr.ts";
import { CADDY_IMAGE } from "../../../contract/sites/caddy-image.ts";
import { askAdvice, openAuthority } from "../../../manager/sites/acme.ts";
import { make } from "../../../proto/codec.ts";
import type { AccountBinding } from "../../../proto/generated.ts";
import { reservePort } from "../../fakes/reserve-port.ts";
import { skipWhere } from "../../skip-where.ts";
import { until } from "../../system/until.ts";
import { loopbackCertificate } from "./fake-authority.ts";

const PEBBLE = process.env["SKEP_PEBBLE"] ?? "/usr/bin/pebble";
const CADDY = process.env["SKEP_CADDY"] ?? "";
const KEY = Buffer.alloc(32, 0xfb).toString("base64url");

describe("the proxy's default image", () => {
  before(function () {
    skipWhere(this, CADDY === "" ? "SKEP_CADDY names no caddy" : "");
  });

  it("has the version of Caddy that the tests run", () => {
    const [version] = execFileSync(CADDY, ["version"], { encoding: "utf8" }).split(/\s/);
    assert.equal(version!.replace("v", "caddy:"), CADDY_IMAGE);
  });
});

describe("the ACME client, with a Pebble that requires a binding", function () {
  this.timeout(30_000);
  const { signal } = new AbortController();
  let dir: string;
  let pebble: ChildProcess | undefined;
  let spec = make("ProxySpec");
  const open = (accountKey: string, binding: AccountBinding | null) =>
    openAuthority({ ...make("Proxy", { accountKey }), spec: { ...spec, binding } }, signal);

  before(async function () {
    skipWhere(this, fs.existsSync(PEBBLE) ? "" : "Debian's package pebble is not installed");
    dir = fs.mkdtempSync(join(tmpdir(), "skep-pebble-"));
    const { cert, key, root } = await loopbackCertificate();
    const listenAddress = `127.0.0.1:${await reservePort()}`;
    const config = {
      listenAddress,
      certificate: "cert",
      privateKey: "key",
      externalAccountBindingRequired: true,
      externalAccountMACKeys: { k1: KEY },
    };
    for (const [name, text] of Object.entries({ cert, key, config: { pebble: config } }))
      fs.writeFileSync(join(dir, name), typeof text === "string" ? text : JSON.stringify(text));
    // It calls no name.
    const env = {
      PEBBLE_VA_ALWAYS_VALID: "1",
      PEBBLE_VA_NOSLEEP: "1",
      PEBBLE_WFE_NONCEREJECT: "0",
    };
    pebble = spawn(PEBBLE, ["-config", "config"], { cwd: dir, env, stdio: "ignore" });
    spec = { ...spec, acmeDirectory: `https://${listenAddress}/dir`, acmeRoots: root };
    await until("Pebble answers", () => askAdvice(spec, cert, signal));
  });
  after(async () => {
    if (!pebble) return;
    if (pebble.kill()) await once(pebble, "exit");
    fs.rmSync(dir, { recursive: true });
  });

  it("shows why an account without the right one is refused", async () => {
    const { key } = await createCsr();
    await assert.rejects(open(key, null), /account is refused: .*external ?account ?binding/i);
    await assert.rejects(open(key, { id: "k2", key: KEY }), /account is refused: .*not known/);
    await assert.rejects(open(key, { id: "k1", key: `A${KEY}` }), /account is refused: .*verif/);
  });

  it("gets and renews a certificate, also when the binding no longer works", async () => {
    const { key: accountKey } = await createCsr();
    let chain = "";
    for (const id of ["k1", "expired"]) {
      const authority = await open(accountKey, { id, key: KEY });
      const url = await authority.order("a.test", chain);
      const { key } = await createCsr();
      const next = await until("it is issued", async () => {
        const state = await authority.advance(url, "a.test", key);
        return state.kind === "issued" ? state.chain : undefined;
      });
      assert.notEqual(next, chain);
      chain = next;
    }
  });
});
