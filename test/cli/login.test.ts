import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import fs from "node:fs";
import https from "node:https";
import type { AddressInfo } from "node:net";
import os from "node:os";
import path from "node:path";
import { certifyServer } from "../../ca/certify-self.ts";
import { createRoot } from "../../ca/root.ts";
import { dockerFolders } from "../../cli/contexts/docker-context.ts";
import { Client } from "../../client/client.ts";
import { systemClock } from "../../lib/clock.ts";
import { loginCertificate, newLoginKey } from "../../contract/login-certificate.ts";
import { systemRandom } from "../../lib/random.ts";
import { parseTokenText, tokenText } from "../../contract/token-text.ts";
import { decodeBackup } from "../../manager/state-backup/backup-file.ts";
import type { Swarmd } from "../../node/swarmd.ts";
import { make } from "../../proto/codec.ts";
import { openLocalSwarmd } from "../fakes/local-swarmd.ts";
import { OWN_ADDRESS, OWN_ADDRESS_FLAGS, serveTcp } from "../fakes/loopback.ts";
import { reservePort } from "../fakes/reserve-port.ts";
import { runSwarm, words, type World } from "./harness.ts";

/** A chain and key for this machine from another CA. */
async function otherCertificate() {
  const modules = { clock: systemClock, random: systemRandom };
  const { certificate: caCert, key: caKey } = await createRoot(modules);
  return certifyServer(make("RootCa", { caCert, caKey }), [OWN_ADDRESS], 3_600_000, modules);
}

/** Resolves to the output, or rejects with all that was printed. */
async function swarm(line: string, world: World): Promise<string> {
  const { status, out, err } = await runSwarm(words(line), undefined, world);
  if (status !== 0) throw new Error(`status ${status}: ${out}${err}`);
  return out.trim();
}

describe("swarm access, token, login and logout with a real swarmd", () => {
  const { signal } = new AbortController();
  let dir: string;
  let swarmd: Swarmd;
  let port: number;
  const admin = (line: string, files?: World["files"]) =>
    swarm(line, { env: { SWARM_HOST: swarmd.addresses[0]! }, files });
  const program = (SWARM_ACCESS_TOKEN: string, line = "whoami", files?: World["files"]) =>
    swarm(line, { env: { SWARM_ACCESS_TOKEN }, files });

  /** A person's machine. */
  function laptop() {
    const HOME = fs.mkdtempSync(path.join(dir, "home-"));
    const run = (line: string, input = "", world: World = {}) =>
      swarm(line, {
        configDir: HOME,
        files: { "-": input },
        ...world,
        env: { HOME, ...world.env },
      });
    return Object.assign(run, {
      token: (name: string) => fs.readFileSync(`${HOME}/logins/${name}/token`, "utf8"),
      docker: (name: string) => dockerFolders(name, { HOME }),
    });
  }

  before(async () => {
    dir = fs.mkdtempSync(path.join(os.tmpdir(), "skep-login-"));
    swarmd = await openLocalSwarmd(path.join(dir, "state"));
    await swarmd.node.resume(signal);
    await admin(`init ${OWN_ADDRESS_FLAGS.join(" ")}`);
    for (const team of ["web", "pay"]) await admin(`team create ${team}`);
    port = await reservePort();
  });
  beforeEach(() => admin(`access open --port ${port}`));
  after(async () => {
    await swarmd.stop();
    fs.rmSync(dir, { recursive: true, force: true });
  });

  it("log a person in once, renew the login, and revoke it", async () => {
    const ada = laptop();
    const answer = await admin("access invite ada --team web --ttl 2h");
    assert.match(await admin("token ls"), /ada +invitation +in 2 hours/);
    await assert.rejects(program(answer), /this is an invitation/);
    // None of these uses it up.
    await assert.rejects(ada(`login ${answer}`), /other users can see arguments/);
    await assert.rejects(ada("login", answer.slice(0, -3)), /not a complete invitation/);
    await assert.rejects(ada("login --name default", answer), /already exists/);
    await assert.rejects(ada("login --team pay", answer), /no role in team pay/);
    await assert.rejects(swarm("login", { files: { "-": answer } }), /cannot write/);
    await ada("login --name prod", "", { answer, terminal: { isInputTTY: true } });
    assert.match(await ada("whoami"), /^ada: operator in team web\nExpires in 4 weeks/);
    await assert.rejects(laptop()("login", answer), /has been used/);
    await assert.rejects(ada("access invite ada --role admin"), /requires the role admin/);

    const first = ada.token("prod");
    await ada("login --renew");
    await assert.rejects(program(first), /revoked/);
    const second = ada.token("prod");
    await assert.rejects(ada("context rm -f prod"), /swarm logout/);
    await admin("access revoke ada --team web");
    await assert.rejects(program(second), /revoked/);
    await ada("logout");
    assert.equal(await ada("context ls -q"), "default");
    assert(!fs.existsSync(ada.docker("prod-web").tls));
  });

  it("choose the team by flag, variable or context", async () => {
    const bo = laptop();
    await admin("access grant bo --team pay --role viewer");
    await admin("access grant bo --team web");
    await bo("login --team pay --name prod", await admin("access invite bo --team pay"));
    const env = { SWARM_TEAM: "web" };
    assert.match(await bo("whoami"), /^bo: viewer in team pay/);
    assert.match(await bo("whoami", "", { env }), /^bo: operator in team web/);
    for (const line of ["--team pay whoami", "whoami --team pay"])
      assert.match(await bo(line, "", { env }), /^bo: viewer in team pay/);
    const client = await Client.open({ token: bo.token("prod"), team: "pay" });
    assert.equal((await client.send("GET /skep/v1/whoami")).Team, "pay");
  });

  it("stay with the first team until a renewal finds that the user has left it", async () => {
    const flo = laptop();
    await flo("login", await admin("access invite flo --team web"));
    const second = await admin("access invite flo --team pay");
    assert.match(await flo("whoami"), /^flo: operator in team web/);
    await flo("login", second);
    assert.match(await flo("whoami"), /^flo: operator in team web/);
    await admin("access revoke flo --team web");
    await flo("login --renew");
    assert.match(await flo("whoami"), /^flo: operator in team pay/);
    await admin("access grant flo --role admin");
    await flo("login --renew");
    assert.match(await flo("whoami"), /^flo: admin/);
    await admin("access revoke flo");
  });

  it("give docker a certificate for each team, which counts only while its login does", async () => {
    const cy = laptop();
    await admin("access grant cy --team pay --role viewer");
    await cy("login --name prod", await admin("access invite cy --team web --role operator"));
    const folder = (team: string) => `${cy.docker(`prod-${team}`).tls}/docker`;
    const who = (team: string) =>
      swarm(`-H tcp://${OWN_ADDRESS}:${port} whoami`, { env: { SWARM_CERT_PATH: folder(team) } });
    assert.match(await who("web"), /^cy: operator in team web/);
    assert.match(await who("pay"), /^cy: viewer in team pay/);
    const certificate = new X509Certificate(fs.readFileSync(`${folder("pay")}/cert.pem`));
    assert(!certificate.verify(new X509Certificate(await admin("ca")).publicKey));
    await admin("access revoke cy --team pay");
    await assert.rejects(who("pay"), /no role in team pay/);
    const unknown = newLoginKey();
    fs.writeFileSync(`${folder("pay")}/cert.pem`, loginCertificate(unknown, "web"));
    fs.writeFileSync(`${folder("pay")}/key.pem`, unknown.export({ type: "pkcs8", format: "pem" }));
    await assert.rejects(who("pay"), /revoked/);
    await admin("access revoke cy");
    await admin("access grant cy --team web");
    await assert.rejects(who("web"), /revoked/);
  });

  it("leave a context of docker alone that has the same name", async () => {
    const di = laptop();
    const { meta } = di.docker("prod");
    fs.mkdirSync(meta, { recursive: true });
    fs.writeFileSync(`${meta}/meta.json`, "{}");
    await di("login --name prod", await admin("access invite di --role viewer"));
    await di("logout");
    assert.equal(fs.readFileSync(`${meta}/meta.json`, "utf8"), "{}");
  });

  it("skip a manager that is down, and send nothing to a server of another CA", async () => {
    const invitation = parseTokenText(await admin("access invite ed --team web"));
    const { certificate, key } = await otherCertificate();
    let requests = 0;
    const other = https.createServer({ cert: certificate, key }, (_, response) =>
      response.end(String(++requests)),
    );
    await once(other.listen(0, OWN_ADDRESS), "listening");
    try {
      const ports = [await reservePort(), (other.address() as AddressInfo).port];
      const wrong = ports.map((one) => `${OWN_ADDRESS}:${one}`);
      const login = (addresses: string[]) =>
        laptop()("login", tokenText({ ...invitation, addresses }));
      await assert.rejects(login(wrong), /ECONNREFUSED.*\n.*not from the CA/);
      // The right root at the end of a chain proves nothing.
      other.setSecureContext({
        key,
        cert: new X509Certificate(certificate).toString() + (await admin("ca")),
      });
      assert.match(await login([...wrong, ...invitation.addresses]), /Logged in as ed/);
      assert.equal(requests, 0);
    } finally {
      other.close();
    }
  });

  it("give a program one secret, which its logins cannot outlive", async () => {
    await assert.rejects(admin("token create ci"), /give --team, or --role/);
    await assert.rejects(admin("token create ci --role operator --team ''"), /name a team/);
    const token = await admin("token create ci --team web --role viewer --ttl 5d");
    const job = laptop();
    await job("login", "", { env: { SWARM_ACCESS_TOKEN: token } });
    await job("login --renew");
    for (const who of [await program(token), await job("whoami")])
      assert.match(who, /^ci: viewer in team web\nExpires in 5 days/);
    assert.match(await admin("token ls --format {{.Name}}={{.Purpose}}"), /^ci=program$/m);
    assert.match(await admin("token ls -q"), /^\w{25}$/m);
    assert.match(await admin("token ls -o yaml"), /Purpose: program/);
    await admin("token rm ci");
    await assert.rejects(job("whoami"), /revoked/);
    await assert.rejects(program(""), /is empty/);
    const files = { "-": "services: {a: {image: a}}" };
    await assert.rejects(program(token, "apply -y -f - a", files), /status 1:/);
    await assert.rejects(program(token, "apply -y --detailed-exit -f - a", files), /status 75:/);
  });

  it("bind groups apart from users", async () => {
    await admin("access grant ops --group --role admin");
    assert.match(await admin("access ls --format {{.Kind}}:{{.Name}}"), /^group:ops$/m);
    assert.match(await admin("access ls -o yaml"), /Group: ops/);
    await assert.rejects(admin("access invite ops"), /ops has no role yet/);
    await assert.rejects(admin("access revoke ops"), /user ops has no role/);
    await admin("access revoke ops --group");
    assert.doesNotMatch(await admin("access ls -q"), /ops/);
  });

  it("serve the user's own certificate, and record and back up access without showing secrets", async () => {
    const { certificate, key } = await otherCertificate();
    const files = { both: key + certificate, other: (await otherCertificate()).key };
    const open = (flags: string) => admin(`access open --port ${port} --cert both ${flags}`, files);
    await assert.rejects(open(""), /both --cert and --key/);
    await assert.rejects(open("--key other"), /does not belong/);
    await assert.rejects(open("--key both --name a.test"), /not valid for a.test/);
    await open("--key both");
    await admin("update --task-history-limit 3");
    await admin("access grant flo --team web");
    const token = await admin("token create own --role admin");
    const client = await Client.open({ token });
    const { control } = swarmd.node.member!.manager!;
    const caller = { nodeId: "", role: "manager", clusterId: "", addr: "" } as const;
    const shown = JSON.stringify([
      await client.send("GET /skep/v1/access-port"),
      await client.send("GET /skep/v1/tokens"),
      await client.send("GET /skep/v1/changes"),
      await control.getCluster(make("GetClusterRequest"), { caller, signal }),
    ]);
    assert.doesNotMatch(shown, /PRIVATE KEY|skep_|token:/);
    for (const [kind, name] of [
      ["access-token", "own"],
      ["role-binding", "web/user:flo"],
      ["team", "pay"],
    ] as const)
      assert((await admin(`history --kind ${kind}`)).includes(name), kind);
    const { view } = (await decodeBackup(await swarmd.node.backup(signal), systemClock)).tables;
    assert.equal([...view.cluster.all()][0]?.accessPort?.certificate, certificate);
    assert.equal(view.roleBinding.resolve("web/user:flo").teamId, view.team.resolve("web").id);
    assert.match(view.accessToken.resolve("own").digest, /^token:[\da-f]{64}$/);
  });

  it("keep the port and the published ports apart", async () => {
    const create = (one: number) =>
      admin(
        `service create -d --name a --replicas 0 --no-resolve-image -p mode=host,published=${one},target=80 a`,
      );
    await assert.rejects(create(port), /the managers' access port/);
    const published = await reservePort();
    await create(published);
    await assert.rejects(admin(`access open --port ${published}`), /service a publishes it/);
    await assert.rejects(admin("access open --port 30001"), /assigned to services/);
    await assert.rejects(admin(`access open --port ${port} --name https://a`), /invalid name/);
  });

  it("report a manager that cannot listen, until it can", async () => {
    const taken = await reservePort();
    {
      await using _ = await serveTcp(OWN_ADDRESS, () => {}, taken);
      await assert.rejects(admin(`access open --port ${taken}`), /FAILED: .*EADDRINUSE/);
      await assert.rejects(admin("doctor"), /nobody can log in at manager/);
    }
    assert((await admin("access status")).endsWith(`https://${OWN_ADDRESS}:${taken}`));
  });

  it("close the port, and keep a login that cannot be revoked", async () => {
    const gil = laptop();
    await gil("login", await admin("access invite gil --role admin"));
    await gil("access close");
    await assert.rejects(admin("access invite gil"), /swarm access open/);
    await assert.rejects(gil("logout"), /not revoked: cannot reach a manager/);
    assert.match(await gil("logout --force"), /Logged out/);
  });
});
