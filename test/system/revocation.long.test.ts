import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:net";
import { hostname, userInfo } from "node:os";
import type { Readable } from "node:stream";
import { WebSocket } from "ws";
import { callTo } from "../../client/api.ts";
import { startExec } from "../../client/calls/exec.ts";
import { Client } from "../../client/client.ts";
import type { Role } from "../../contract/routes/route.ts";
import { parseTokenText, tokenText } from "../../contract/token-text.ts";
import { reservePort } from "../fakes/reserve-port.ts";
import { until, useCluster } from "./cluster.ts";
import { run, SWARM } from "./swarm-process.ts";

const { username, uid } = userInfo();
const CLAIMED = `local (unverified: ${(uid === 0 && process.env["SUDO_USER"]) || username}@${hostname()})`;

/** An open request, with what has arrived on it. */
interface Open {
  text: string;
  isClosed: boolean;
}

function watch(stream: Readable): Open {
  const open = { text: "", isClosed: false };
  stream.on("data", (chunk: Buffer) => (open.text += chunk.toString()));
  stream.on("error", () => {}).once("close", () => (open.isClosed = true));
  stream.once("end", () => stream.destroy());
  return open;
}

const closes = (all: readonly Open[]): Promise<boolean> =>
  until("they are closed", async () => all.every(({ isClosed }) => isClosed));
const areOpen = (all: readonly Open[]): void =>
  assert.deepEqual(
    all.filter(({ isClosed }) => isClosed),
    [],
  );

describe("access that is taken away, with two managers", () => {
  const cluster = useCluster(0, 0);
  const life = new AbortController();
  const listener = createServer((socket) => socket.on("error", () => {}).resume());
  let admin: Client;
  let servicePort: number;

  async function swarm(line: string): Promise<string> {
    const { code, out, err } = await cluster.node("m1").swarm(...line.split(" "));
    assert.equal(code, 0, err);
    return out + err;
  }
  const assign = (Name: string, Team: string) =>
    admin.send("POST /skep/v1/ownership", { body: { Kind: "stack", Name, Team } });
  const grant = (User: string, role: Role, Team?: string) =>
    admin.send("POST /skep/v1/role-bindings", { body: { User, Role: role, Team } });
  const invite = (User: string, Team?: string, role?: Role) =>
    admin.send("POST /skep/v1/invitations", { body: { User, Team, Role: role } });
  async function logIn(user: string, team?: string, role?: Role): Promise<string> {
    const invited = await Client.open({ token: (await invite(user, team, role)).Token });
    return (await invited.send("POST /skep/v1/login")).Token;
  }

  /** A client of each manager. */
  function clientsOf(token: string): Promise<Client[]> {
    const { addresses, ...rest } = parseTokenText(token);
    assert.equal(addresses.length, 2);
    return Promise.all(
      addresses.map((one) =>
        Client.open({ token: tokenText({ ...rest, addresses: [one] }), signal: life.signal }),
      ),
    );
  }

  /** A terminal, logs, samples of usage and a forwarded port, through each manager. */
  async function openAll(token: string, service: string): Promise<Open[]> {
    const id = (await cluster.running(service, 1))[0]!.ID;
    const query = { follow: true, stdout: true };
    const command = {
      taskId: id,
      words: ["cat"],
      env: [],
      user: "",
      dir: "",
      stdin: true,
      tty: false,
    };
    const streams = (await clientsOf(token)).flatMap(({ api }) => [
      startExec(api, command, { rows: 24, columns: 80 }, "test"),
      api.stream(callTo("GET /services/:id/logs", { id: service, query })),
      api.stream(callTo("GET /tasks/:id/logs", { id, query })),
      api.stream(callTo("GET /skep/v1/stats", { query: { task: [id], stream: true } })),
      api.upgrade(callTo("POST /skep/v1/tasks/:id/dial", { id, query: { port: servicePort } })),
    ]);
    return (await Promise.all(streams)).map(watch);
  }

  async function openEvents(token: string): Promise<Open[]> {
    const query = { filters: JSON.stringify({ type: ["service", "task"] }) };
    const clients = await clientsOf(token);
    const streams = clients.map(({ api }) => api.stream(callTo("GET /events", { query })));
    return (await Promise.all(streams)).map(watch);
  }

  /** Opens a session of the dashboard. Returns a function that sends its requests. */
  async function browser(link: string): Promise<(path: string, body?: object) => Promise<number>> {
    const { headers } = await fetch(link, { redirect: "manual" });
    const { origin } = new URL(link);
    const base = `${origin}${headers.get("location")?.split("?")[0]}api`;
    const Cookie = headers.get("set-cookie")?.split(";")[0] ?? "";
    return async (path, body) => {
      const response = await fetch(base + path, {
        method: body ? "POST" : "GET",
        headers: { Origin: origin, Cookie, "Content-Type": "application/json" },
        body: JSON.stringify(body),
      });
      await response.arrayBuffer();
      return response.status;
    };
  }
  let Origin: string;
  const linkOf = async (client: Client): Promise<string> =>
    (await client.send("POST /skep/v1/dashboard/links", { body: { Origin } })).URL;
  const changes = async (kind: string) =>
    (await admin.send("GET /skep/v1/changes", { query: { kind } })).Changes;

  before(async function () {
    this.timeout(120_000);
    Origin = `http://127.0.0.1:${await reservePort()}`;
    const first = await cluster.add("m1", [
      "--runtime",
      "process",
      "--dashboard-addr",
      Origin.slice(7),
    ]);
    await cluster.init(first);
    await cluster.join(await cluster.add("m2"), "Manager");
    await cluster.allReady(2);
    admin = await Client.open({ host: `unix://${first.socket}` });
    // The second manager takes the next port.
    const [Port] = [await reservePort(), await reservePort()];
    await admin.send("POST /skep/v1/access-port", { body: { Port } });
    if (uid !== 0) await swarm(`update --process-accounts ${username}`);
    for (const Name of ["red", "blue", "green"])
      await admin.send("POST /skep/v1/teams", { body: { Name } });
    servicePort = await reservePort();
    // The tasks share the network of this machine, so their forwarded port leads here.
    await once(listener.listen(servicePort, "127.0.0.1"), "listening");
    const container = { User: uid === 0 ? "65534" : username };
    for (const name of ["shop", "blog"]) {
      const Labels = { "skep.runtime": "process", "com.docker.stack.namespace": name };
      await cluster.create(`${name}_web`, {
        script: "exec sleep 3600",
        container,
        spec: { Labels },
      });
      await assign(name, "red");
    }
  });
  after(() => {
    life.abort();
    listener.close();
  });

  it("closes what depends on a project that goes to another team, and nothing else", async () => {
    const ada = await logIn("ada", "red");
    const [shop, blog] = [await openAll(ada, "shop_web"), await openAll(ada, "blog_web")];
    const events = await openEvents(ada);
    const everywhere = await openAll(await logIn("otto", undefined, "operator"), "shop_web");
    areOpen([...shop, ...blog]);
    await assign("shop", "blue");
    await closes(shop);
    areOpen([...blog, ...events, ...everywhere]);

    for (const open of events) open.text = "";
    await swarm("service scale --detach shop_web=0 blog_web=2");
    await cluster.running("shop_web", 0);
    await until("events arrive", async () => events.every(({ text }) => text.includes("blog_web")));
    for (const { text } of events) assert.doesNotMatch(text, /shop_web/);
    await swarm("service scale shop_web=1 blog_web=1");
  });

  it("closes a terminal of the dashboard when its project goes to another team", async () => {
    await assign("shop", "blue");
    const [first] = await clientsOf(await logIn("al", "blue"));
    const { headers } = await fetch(await linkOf(first!), { redirect: "manual" });
    const id = (await cluster.running("shop_web", 1))[0]!.ID;
    const path = `${headers.get("location")?.split("?")[0]}terminal/${id}?shell=sh&rows=24&columns=80`;
    const socket = new WebSocket(Origin.replace("http", "ws") + path, {
      headers: { Origin, Cookie: headers.get("set-cookie")?.split(";")[0] },
    });
    const closed = once(socket, "close");
    // The shell's prompt.
    await once(socket, "message");
    await swarm("team assign stack blog red");
    assert.equal(socket.readyState, WebSocket.OPEN);
    await assign("shop", "red");
    await closed;
  });

  it("closes what a lowered role, a revoked role or a removed token has allowed", async () => {
    const [bo, cy] = [await logIn("bo", "red"), await logIn("cy", "red")];
    const body = { Name: "ci", Role: "operator", Team: "red" } as const;
    const ci = await admin.send("POST /skep/v1/tokens", { body });
    const open = async (token: string) => [
      ...(await openAll(token, "blog_web")),
      ...(await openEvents(token)),
    ];
    const [lowered, revoked, removed] = [await open(bo), await open(cy), await open(ci.Token)];
    await grant("bo", "viewer", "red");
    await closes(lowered);
    areOpen([...revoked, ...removed]);
    await swarm("access revoke cy --team red");
    await closes(revoked);
    areOpen(removed);
    await admin.send("DELETE /skep/v1/tokens/:id", { id: ci.ID });
    await closes(removed);
  });

  it("ends logins and sessions with the last role, so they do not get the next one of that name", async () => {
    for (const [name, takeAway] of [
      ["di", () => swarm("access revoke di --team green")],
      ["ed", () => swarm("team rm green")],
    ] as const) {
      const client = await Client.open({ token: await logIn(name, "green") });
      const [first] = await clientsOf(await logIn(name, "green"));
      const page = await browser(await linkOf(first!));
      assert.equal(await page("/skep/v1/whoami"), 200);
      await takeAway();
      await invite(name, "blue");
      assert.equal(await page("/skep/v1/whoami"), 401);
      await assert.rejects(client.send("GET /skep/v1/whoami"), /revoked/);
    }
  });

  it("never raises the role of somebody who is invited again without one", async () => {
    const roles = async (user: string, team?: string) =>
      new Set((await invite(user, team)).Grants.map((one) => one.Role));
    await grant("flo", "viewer", "red");
    await grant("gil", "viewer");
    for (const team of [undefined, "red", "blue"])
      for (const user of ["flo", "gil"])
        assert.deepEqual(await roles(user, team), new Set(["viewer"]));
    assert.deepEqual(await roles("newcomer", "red"), new Set(["operator"]));
    await grant("hal", "viewer", "blue");
    assert.match(await swarm("invite hal --project blog --plan"), /invite hal as viewer/);
  });

  it("warns the last admin, who must confirm", async () => {
    const env = { ...process.env, SWARM_ACCESS_TOKEN: await logIn("ida", undefined, "admin") };
    const ida = (line: string) => run(process.execPath, [SWARM, "access", ...line.split(" ")], env);
    for (const line of ["revoke ida", "grant ida --role viewer", "invite ida --role operator"]) {
      const { code, err } = await ida(line);
      assert.equal(code, 1, line);
      assert.match(err, /WARNING: ida is the last admin.*add --yes/s);
    }
    await grant("jo", "admin");
    assert.deepEqual(await ida("revoke jo"), { code: 0, out: "jo\n", err: "" });
    for (const line of ["grant ida --role viewer", "invite ida --role viewer", "revoke ida"]) {
      await grant("ida", "admin");
      assert.equal((await ida(`${line} --yes`)).code, 0, line);
    }
  });

  it("records what users of the socket claim as unverified, and ignores the claims of others", async () => {
    await swarm("team create by-command");
    const create = (client: Client, Name: string, claim: string) =>
      client.send("POST /skep/v1/teams", { body: { Name }, headers: { "X-Skep-Client": claim } });
    await create(admin, "by-claim", "ada) (verified");
    await create(
      await Client.open({ token: await logIn("kim", undefined, "admin") }),
      "by-login",
      "ada",
    );
    const link = /^http\S+/m.exec(await swarm(`dashboard --url --origin ${Origin}`))![0];
    await (
      await browser(link)
    )("/skep/v1/teams", { Name: "by-page" });
    assert.deepEqual(
      (await changes("team"))
        .filter(({ Name }) => Name.startsWith("by-"))
        .map(({ Person }) => Person),
      [CLAIMED, "local (unverified: ada???verified)", "kim", CLAIMED],
    );
    assert.equal((await changes("access-token")).at(-1)?.Person, CLAIMED);
    await assert.rejects(invite(CLAIMED, "red"), /reserved/);
  });

  it("does not record the end of a session as the act of the next person who logs in", async () => {
    const [lu] = await clientsOf(await logIn("lu", "red"));
    await browser(await linkOf(lu!));
    const invited = await Client.open({ token: (await invite("max", "red")).Token });
    await swarm("token rm lu");
    await invited.send("POST /skep/v1/login");
    const removals = (await changes("access-token")).filter(
      ({ Name, Action }) => Name === "lu" && Action === "remove",
    );
    assert.deepEqual(
      removals.map(({ Person, Verb }) => Person || Verb),
      ["lu", CLAIMED, "the removal of ended tokens"],
    );
  });
});

describe("the join token that swarm init prints", () => {
  const cluster = useCluster(0, 0);

  it("admits workers for 24 hours, and is not the swarm's own", async () => {
    const [first, second] = [await cluster.add("m1"), await cluster.add("w1")];
    const at = ["--listen-addr", `${first.address}:0`, "--advertise-addr", first.address];
    const { out } = await first.swarm("init", ...at);
    assert.match(out, /expires in 24 hours.*swarm join-token create/);
    const [, token = "", address = ""] = /--token (\S+) (\S+)/.exec(out) ?? [];
    assert.notEqual((await first.swarm("join-token", "-q", "worker")).out.trim(), token);
    assert.match((await first.swarm("join-token", "ls")).out, /worker .* in 2[34] hours/);
    const joined = await second.swarm("join", ...at, "--token", token, address);
    assert.match(joined.out, /joined a swarm as a worker/);
  });
});
