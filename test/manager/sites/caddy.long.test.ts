import assert from "node:assert/strict";
import { spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import fs from "node:fs";
import { Agent, createServer, request as send, type IncomingMessage } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { MAY_BUFFER_FILE } from "../../../manager/sites/caddy/version.ts";
import { queueFileOf } from "../../../manager/sites/queued-requests.ts";
import { CERTIFICATES_DIR } from "../../../model/sites.ts";
import { reservePort } from "../../fakes/reserve-port.ts";
import { serveTaskNames, type TaskNames } from "../../fakes/task-names.ts";
import { skipWhere } from "../../skip-where.ts";
import { until } from "../../system/until.ts";
import { configFor } from "./one-site.ts";

const CADDY = process.env["SKEP_CADDY"] ?? "";
const EXAMPLE = join(import.meta.dirname, "../../../contrib/stacks/Caddyfile");

const HOLD_FILE = queueFileOf("127.0.0.1");

/**
 * By the names of their files. All are changed to serve plain HTTP on loopback, and to log each attempt. With held.json, requests
 * wait only because of the marker file that queues them.
 */
const CONFIGS = {
  "swarm.json": (port: number, servicePort: number, waitS = 10): string => {
    const { https } = configFor("127.0.0.1", servicePort).apps.http.servers;
    const site = { ...https, listen: [`127.0.0.1:${port}`], tls_connection_policies: undefined };
    return JSON.stringify({
      admin: { disabled: true },
      logging: { logs: { default: { level: "DEBUG" } } },
      apps: { http: { servers: { site } } },
    })
      .replaceAll(CERTIFICATES_DIR, ".")
      .replaceAll('"10s"', `"${waitS}s"`);
  },
  "held.json": (port: number, servicePort: number): string =>
    CONFIGS["swarm.json"](port, servicePort, 0),
  Caddyfile: (port: number, servicePort: number): string =>
    fs
      .readFileSync(EXAMPLE, "utf8")
      .replace(/acme_ca .*/, "admin off\ndebug\ndefault_bind 127.0.0.1")
      .replace("{$DOMAIN}", `http://127.0.0.1:${port}`)
      .replace("web:80", `127.0.0.1:${servicePort}`),
};

for (const [file, configOf] of Object.entries(CONFIGS))
  describe(`real Caddy with ${file}`, function () {
    this.timeout(60_000);
    let dir: string;
    let caddy: ChildProcess;
    let names: TaskNames;
    let log: string;
    let url: string;
    let servicePort: number;
    let received: string[];
    const service = createServer((request, response) => {
      received.push(`${request.method} ${request.url}`);
      if (request.url === "/drop") request.socket.destroy();
      else if (request.url === "/unread") response.end();
      else request.pipe(response);
    });
    const listen = () => once(service.listen(servicePort, "127.0.0.1"), "listening");
    const logged = (text: string) => until(text, async () => log.includes(text) || undefined);

    before(function () {
      skipWhere(this, CADDY === "" ? "SKEP_CADDY does not name the program caddy" : "");
    });
    beforeEach(async () => {
      const port = await reservePort();
      servicePort = await reservePort();
      [url, log, received] = [`http://127.0.0.1:${port}`, "", []];
      dir = fs.mkdtempSync(join(tmpdir(), "skep-caddy-"));
      // As in the gap of an update, no task is listed. pool.long.test.ts has the other case.
      names = await serveTaskNames(() => []);
      fs.writeFileSync(join(dir, file), names.leadHere(configOf(port, servicePort)));
      if (file === "held.json") fs.writeFileSync(join(dir, HOLD_FILE), "held");
      fs.writeFileSync(join(dir, MAY_BUFFER_FILE), "");
      caddy = spawn(CADDY, ["run", "--config", file], { cwd: dir, env: { HOME: dir } });
      caddy.stderr?.on("data", (data) => (log += data));
      await logged("serving initial configuration");
    });
    afterEach(async () => {
      service.close();
      if (caddy.kill("SIGKILL")) await once(caddy, "exit");
      await names.close();
      fs.rmSync(dir, { recursive: true });
    });

    it("delivers a request once, although it gets no answer", async () => {
      await listen();
      for (const method of ["GET", "HEAD", "POST"])
        assert.equal((await fetch(`${url}/drop`, { method })).status, 502);
      assert.equal((await fetch(`${url}/drop`, { method: "PUT", body: "row" })).status, 502);
      assert.deepEqual(received, ["GET /drop", "HEAD /drop", "POST /drop", "PUT /drop"]);
    });

    if (file !== "Caddyfile") {
      const upload = (path: string, length: number, agent?: Agent) =>
        send(url + path, { method: "POST", headers: { "Content-Length": length }, agent });

      it("passes on all of a slow upload to a service that answers early", async () => {
        await listen();
        const slow = upload("/", 10);
        const answered = once(slow, "response");
        slow.write("first");
        await sleep(200);
        slow.end(" rest");
        const [answer] = await answered;
        assert.equal((await answer.toArray()).join(""), "first rest");
      });

      it("reads no upload first unless the proxy's Caddy is recent", async () => {
        fs.rmSync(join(dir, MAY_BUFFER_FILE));
        await listen();
        const slow = upload("/", 10).on("error", () => {});
        slow.write("first");
        await once(service, "request");
        slow.destroy();
        assert.deepEqual(received, ["POST /"]);
      });

      it("does not pass an upload that broke off for a whole one", async () => {
        const whole: string[] = [];
        const note = (request: IncomingMessage) =>
          request.on("end", () => whole.push(request.url!));
        service.on("request", note);
        await listen();
        const cut = upload("/cut", 10).on("error", () => {});
        cut.write("first");
        await sleep(200);
        cut.destroy();
        await sleep(200);
        await (await fetch(`${url}/whole`, { method: "POST", body: "row" })).text();
        service.off("request", note);
        assert.deepEqual(whole, ["/whole"]);
      });

      for (const length of [2_000, 1_100_000])
        it(`outlasts uploads of ${length} bytes that the service does not read`, async () => {
          await listen();
          const agent = new Agent({ keepAlive: true, maxSockets: 1 });
          for (let round = 0; round < 30; round++) {
            // A large one may fail, because the answer ends its connection.
            const unread = upload("/unread", length, agent).on("error", () => {});
            unread.on("response", (answer) => answer.resume()).flushHeaders();
            setImmediate(() => unread.end("x".repeat(length)));
            await new Promise((resolve) => unread.on("close", resolve));
            const [answer] = await once(send(`${url}/unread`, { agent }).end(), "response");
            assert.equal(answer.resume().statusCode, 200);
          }
          agent.destroy();
        });
    }

    if (file === "held.json")
      it("stops holding requests when the file is gone, without a reload", async () => {
        const answer = fetch(`${url}/early`);
        await logged("connection refused");
        fs.rmSync(join(dir, HOLD_FILE));
        assert.equal((await fetch(`${url}/late`)).status, 503);
        await listen();
        assert.equal((await answer).status, 200);
        assert.deepEqual(received, ["GET /early"]);
      });

    for (const method of ["GET", "POST"])
      it(`queues a ${method} until the service accepts connections`, async () => {
        const answer = fetch(url, { method, body: method === "POST" ? "row" : null });
        await logged("connection refused");
        await listen();
        assert.equal(await (await answer).text(), method === "POST" ? "row" : "");
        assert.deepEqual(received, [`${method} /`]);
      });
  });
