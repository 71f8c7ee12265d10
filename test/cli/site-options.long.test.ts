import assert from "node:assert/strict";
import { join } from "node:path";
import { Readable } from "node:stream";
import { openLogNames } from "../../cli/logs/names.ts";
import { serviceLines, type ServiceLine } from "../../cli/logs/service-lines.ts";
import { send, type Api } from "../../client/api.ts";
import { readService } from "../../client/calls/services.ts";
import { systemClock } from "../../lib/clock.ts";
import { silentLog } from "../../lib/log.ts";
import { CONVERSIONS } from "../../manager/conversions/conversions.ts";
import { Converter } from "../../manager/conversions/converter.ts";
import { FORMER_SITES_MAX } from "../../model/former-sites.ts";
import { make } from "../../proto/codec.ts";
import { aTask } from "../fakes/objects.ts";
import { serverCertificate } from "../fakes/certificates.ts";
import { assertMentions } from "../assert-error.ts";
import { openProjectRig, type ProjectRig } from "./project-rig.ts";

const PASSWORD = "skep.https.password";
const ALLOW = "skep.https.allow";
const SITE = "--https web=shop.test:80";
const web = (name = "web", more = "") => `  ${name}: { image: "app:1", command: serve, ${more} }\n`;

describe("the options of a project's sites", function () {
  this.timeout(30_000);
  let rig: ProjectRig;
  beforeEach(async () => {
    rig = await openProjectRig();
    await send(rig.admin, "POST /secrets/create", { body: { Name: "staff", Data: btoa("a:b") } });
  });
  afterEach(() => rig.close());
  const protection = async () => [await rig.labels(PASSWORD), await rig.labels(ALLOW)];

  it("are given with the first deployment, and follow the site until they are removed", async () => {
    const options = ["password=staff", "allow=10.0.0.1", "allow=10.1.0.0/16"];
    await rig.up(web(), `${SITE} ${options.map((one) => `--https-option web.${one}`).join(" ")}`);
    const at = (name: string) => [`${name}=staff`, `${name}=10.0.0.1/32,10.1.0.0/16`];
    assert.deepEqual(await protection(), at("shop_web"));
    assert.match(await rig.up(web(), "--plan"), /Nothing would change/);
    await rig.swarm("stack rm shop");
    await rig.up(web());
    assert.deepEqual(await protection(), at("shop_web"));
    const both = web() + web("front", "entrypoint: other");
    await rig.up(both, "--https front=shop.test:80");
    assert.deepEqual(await protection(), at("shop_front"));
    await rig.up(both, "--https-option front.password=");
    await rig.up(both);
    assert.deepEqual(await protection(), ["", at("shop_front")[1]]);
  });

  it("follow the site to another service while the stack is removed", async () => {
    const both = web() + web("front", "entrypoint: other");
    await rig.up(both, `${SITE} --https-option web.password=staff`);
    await rig.swarm("stack rm shop");
    await rig.up(both, "--https front=shop.test:80");
    assert.equal((await protection())[0], "shop_front=staff");
  });

  const LOCK = "--https-option web.password=staff --https-option web.allow=10.0.0.0/8";
  const LOCKED = ["shop_web=staff", "shop_web=10.0.0.0/8"];

  for (const [how, ...commands] of [
    ["moved to another name", "service update -d --https other.test:80 shop_web"],
    ["moved and was removed", "service update -d --https other.test:80 shop_web", "stack rm shop"],
  ] as const)
    it(`are demanded of a later service after the site's service has ${how}`, async () => {
      await rig.up(web(), `${SITE} ${LOCK}`);
      for (const command of commands) await rig.swarm(command);
      const refusal = await rig.up(web(), `-p new ${SITE}`, 1);
      const [, advice = ""] = /had in stack shop.* add (.*) to swarm up/.exec(refusal) ?? [];
      await rig.up(web(), `-p new ${SITE} ${advice}`);
      assert.match(await rig.labels(PASSWORD), /new_web=staff/);
      await rig.up(web(), "-p new --https-option web.password=");
      assert.doesNotMatch(await rig.labels(PASSWORD), /new_web=staff/);
    });

  const create = (flags: string, status: number = 0) =>
    rig.swarm(`service create -d --name loose ${flags} app:1`, status);

  it("are demanded of a service without a stack that is created again, until they are ended", async () => {
    await create("--https shop.test:80 --https-password staff");
    await rig.swarm("service rm loose");
    await create("--https shop.test/admin:80", 1);
    const refusal = await create("--https shop.test:80", 1);
    const [, advice] = /had at service loose.* or (.*) to swarm service/.exec(refusal) ?? [];
    await create(`--https shop.test:80 ${advice}`);
    await rig.swarm("service update -d --https-password= loose");
    await rig.swarm("service rm loose");
    await create("--https shop.test:80");
  });

  it("are those of the site's last service, although an earlier one is removed after it", async () => {
    const RANGES = "--https shop.test:80 --https-allow 10.0.0.0/8";
    await rig.swarm("service create -d --name early app:1");
    await rig.swarm(`service update -d ${RANGES} early`);
    await rig.swarm("service rollback -d early");
    await create(`${RANGES} --https-password staff`);
    await rig.swarm("service rm loose");
    await rig.swarm("service rm early");
    assertMentions(await create(RANGES, 1), PASSWORD, "at service loose");
  });

  it("stay ended after down for a service that has moved to a path below its site", async () => {
    await rig.up(web(), `${SITE} --https-option web.password=staff`);
    await rig.up(web(), "--https web=shop.test/app:80");
    await rig.up(web(), "--https-option web.password=");
    await rig.swarm("stack rm shop");
    for (const other of ["shop.test", "shop.test/admin"])
      assert.match(await rig.up(web(), `--https web=${other}:80`, 1), /had in stack shop/);
    await rig.up(web());
    assert.equal(await rig.labels("skep.https"), "shop_web=shop.test/app:80");
    assert.deepEqual(await protection(), ["", ""]);
  });

  it("stay ended after down for a path below another service's former site, until that has returned", async () => {
    const comeAndGo = async () => {
      await create("--https shop.test:80 --https-password staff");
      await rig.swarm("service rm loose");
    };
    const PATH = "--https web=shop.test/app:80";
    await comeAndGo();
    assert.match(await rig.up(web(), PATH, 1), /had at service loose/);
    await rig.up(web(), `${PATH} --https-option web.password=staff`);
    await rig.swarm("stack rm shop");
    assert.match(await rig.up(web(), `-p new ${PATH}`, 1), /had in stack shop/);
    await rig.up(web());
    await rig.up(web(), "--https-option web.password=");
    await rig.swarm("stack rm shop");
    await rig.up(web());
    assert.equal(await rig.labels("skep.https"), "shop_web=shop.test/app:80");
    assert.deepEqual(await protection(), ["", ""]);
    await rig.swarm("stack rm shop");
    await comeAndGo();
    assert.match(await rig.up(web(), "", 1), /had at service loose/);
  });

  it("stay ended after down for a path below the former site of another project", async () => {
    await rig.up(web(), `-p old ${SITE} --https-option web.password=staff`);
    await rig.swarm("stack rm old");
    await rig.up(web(), "--https web=shop.test/app:80 --https-option web.password=staff");
    await rig.up(web(), "--https-option web.password=");
    await rig.swarm("stack rm shop");
    await rig.up(web());
    assert.equal(await rig.labels("skep.https"), "shop_web=shop.test/app:80");
    assert.deepEqual(await protection(), ["", ""]);
  });

  it("are demanded of a path that has only inherited what its former parent had", async () => {
    await rig.up(web(), `${SITE} --https-option web.password=staff`);
    for (const site of ["shop.test/a:80 --https-password staff", "shop.test/a/b:80"]) {
      await create(`--https ${site}`);
      await rig.swarm("service rm loose");
    }
    await rig.up(web(), "--https-option web.password=");
    assert.match(await create("--https shop.test/a/b:80", 1), /had at service loose/);
  });

  it("are demanded of a service that its stack's record has forgotten", async () => {
    await rig.up(web(), `${SITE} ${LOCK}`);
    await rig.swarm("stack rm shop");
    const { store } = rig.cluster;
    await store.update((tx) => tx.update("stack", { ...tx.view.stack.get("shop")!, removed: [] }));
    assert.match(await rig.up(web(), SITE, 1), /had in stack shop/);
    await store.update((tx) => tx.remove("stack", tx.view.stack.get("shop")!));
    assert.match(await rig.up(web(), SITE, 1), /had in stack shop/);
  });

  it("are demanded of a team, which does not learn who had the site", async () => {
    await rig.up(web(), `${SITE} ${LOCK}`);
    await rig.swarm("stack rm shop");
    await rig.as("operator", "red");
    await rig.swarm("team update red --domain shop.test");
    const refusal = await create("--label skep.team=red --https shop.test:80", 1);
    assertMentions(refusal, PASSWORD, "another owner");
    assert.doesNotMatch(refusal, /stack shop|shop_web|staff|10\.0/);
  });

  it("are demanded for a site that 0.6.0 has removed, and stay ended afterwards", async () => {
    const { store } = rig.cluster;
    const convert = () =>
      new Converter(CONVERSIONS, { store, clock: systemClock, log: silentLog }).convertAll(
        new AbortController().signal,
      );
    await rig.up(web(), `${SITE} ${LOCK}`);
    await rig.swarm("stack rm shop");
    await store.update((tx) => {
      tx.update("stack", { ...tx.view.stack.get("shop")!, areSitesRecorded: false });
      tx.remove("siteCertificate", tx.view.siteCertificate.get("shop.test")!);
    });
    await convert();
    assert.match(await create("--https shop.test:80", 1), /had in stack shop/);
    await create("--https shop.test:80 --https-password staff --https-allow 10.0.0.0/8");
    await rig.swarm("service update -d --https-password= --https-allow= loose");
    await rig.swarm("service rm loose");
    await convert();
    await create("--https shop.test:80");
  });

  for (const [limit, addressOf] of [
    ["name", (at: number) => ["shop.test", `/${at}`] as const],
    ["owner", (at: number) => [`s${at % 100}.test`, `/${at}`] as const],
  ] as const)
    it(`are never forgotten: beyond the limit for one ${limit}, they have to be ended first`, async () => {
      const spec = make("ServiceSpec", { https: make("Https", { password: "staff" }) });
      const addresses = Array.from({ length: FORMER_SITES_MAX[limit] - 1 }, (_, at) =>
        addressOf(at),
      );
      await rig.cluster.store.update((tx) => {
        for (const [id, own] of Map.groupBy(addresses, ([name]) => name)) {
          const formerSites = own.map(([, path]) => make("FormerSite", { path, spec }));
          tx.create("siteCertificate", make("SiteCertificate", { id, formerSites }));
        }
      });
      await create("--https shop.test/a:80 --https-password staff");
      await rig.swarm("service update -d --https shop.test/b:80 loose");
      // A return to a remembered address frees its entry.
      await rig.swarm("service update -d --https shop.test/a:80 loose");
      for (const command of ["update -d --https shop.test/c:80", "rm"])
        assert.match(
          await rig.swarm(`service ${command} loose`, 1),
          new RegExp(`only ${FORMER_SITES_MAX[limit]} former .* stop loose, end`),
        );
      await rig.swarm("stop loose");
      await rig.swarm("service update -d --https-password= loose");
      await rig.swarm("service rm loose");
      await create("--https shop.test/b:80", 1);
    });

  it("are demanded of a later service after a rollback to another name", async () => {
    await rig.up(web(), "--https web=other.test:80");
    await rig.up(web(), `${SITE} ${LOCK}`);
    await rig.swarm("service rollback -d shop_web");
    assert.match(await rig.up(web(), `-p new ${SITE}`, 1), /had in stack shop/);
  });

  it("refuse a stack's rollback with advice that leads to swarm up", async () => {
    await rig.up(web(), SITE);
    await rig.up(web(), "--https web=other.test:80");
    await rig.up(web(), `-p new ${SITE} ${LOCK}`);
    await rig.up(web(), "-p new --https web=third.test:80");
    const refusal = await rig.swarm("stack rollback -d --force --yes shop", 1);
    const [, advice = ""] =
      /earlier files with swarm up.* add (.*) to swarm up/.exec(refusal) ?? [];
    await rig.up(web(), `${SITE} ${advice}`);
    assert.match(await rig.labels(PASSWORD), /shop_web=staff/);
  });

  it("are demanded of another project that takes the site after down, and can be ended there", async () => {
    await rig.up(web(), `${SITE} ${LOCK}`);
    await rig.swarm("stack rm shop");
    const refusal = await rig.up(web(), `-p new ${SITE}`, 1);
    const [, advice = ""] = /had in stack shop.* add (.*) to swarm up/.exec(refusal) ?? [];
    await rig.swarm("service create -d --name loose --https shop.test:80 app:1", 1);
    await rig.up(web(), `-p new ${SITE} ${advice.replaceAll("SERVICE", "web")}`);
    assert.deepEqual(await protection(), ["new_web=staff", "new_web=10.0.0.0/8"]);
    await rig.up(web(), "-p new --https-option web.password= --https-option web.allow=");
    await rig.up(web(), "-p new --https web=other.test:80");
    await rig.swarm("service rollback -d new_web");
    await rig.swarm("stack rm new");
    await rig.up(web(), "-p new");
    assert.deepEqual(await protection(), ["", ""]);
  });

  it("are demanded of the project that had the site earlier, whatever it has deployed since", async () => {
    const db = (tag: number) => `  db: { image: "db:${tag}" }\n`;
    await rig.up(web() + db(1), SITE);
    await rig.swarm("service rm shop_web");
    await rig.up(web(), `-p new ${SITE} ${LOCK}`);
    await rig.swarm("stack rm new");
    await rig.up(db(2), "--yes");
    assert.match(await rig.up(web() + db(2), SITE, 1), /had in stack new/);
  });

  it("are demanded of a service that had the site before its last update, if they came later", async () => {
    await rig.up(web(), SITE);
    await rig.up(web(), "--https web=old.test:80");
    await rig.up(web(), `-p new ${SITE} ${LOCK}`);
    await rig.swarm("stack rm new");
    assert.match(await rig.up(web(), SITE, 1), /had in stack new/);
    assert.match(await rig.swarm("service rollback -d shop_web", 1), /had in stack new/);
  });

  it("are demanded of another service of the stack that gets the site without a plan", async () => {
    await rig.up(web() + web("front", "entrypoint: other"), `${SITE} ${LOCK}`);
    await rig.swarm("service rm shop_web");
    const update = "service update -d --https shop.test:80";
    const refusal = await rig.swarm(`${update} shop_front`, 1);
    const [, advice] = /had in stack shop.* or (.*) to swarm service update/.exec(refusal) ?? [];
    await rig.swarm(`${update} ${advice} shop_front`);
    assert.deepEqual(await protection(), ["shop_front=staff", "shop_front=10.0.0.0/8"]);
  });

  describe("after another service has taken the site of a removed one", () => {
    const front = web("front", "entrypoint: other");
    const TAKE = "--https front=shop.test:80";
    const BACK = /shop.test gets its \S+ and \S+ back from a removed service.* up with (.*)/;
    beforeEach(async () => {
      await rig.up(web() + front, `${SITE} ${LOCK}`);
      await rig.swarm("service rm shop_web");
      assert.match(await rig.up(front, TAKE), BACK);
    });

    it("do not return without a word once they were ended", async () => {
      assert.doesNotMatch(await rig.up(front), /back from/);
      await rig.up(front, "--https-option front.password= --https-option front.allow=");
      await rig.up(front, "--https front=");
      const [, advice] = BACK.exec(await rig.up(front, TAKE)) ?? [];
      assert.deepEqual(await protection(), ["shop_front=staff", "shop_front=10.0.0.0/8"]);
      await rig.up(front, advice);
      assert.deepEqual(await protection(), ["", ""]);
    });

    it("do not end by that advice while a path inherits them, and say what to do first", async () => {
      const both = front + web("api", "entrypoint: api");
      await rig.up(both, "--https api=shop.test/api:80");
      const end = (name: string) =>
        `--https-option ${name}.password= --https-option ${name}.allow=`;
      const [, first] = /afterwards: swarm (.*)/.exec(await rig.up(both, end("front"), 1)) ?? [];
      await rig.swarm(`${first} -d`);
      await rig.up(both, end("front"));
      await rig.up(both, end("api"));
      assert.deepEqual(await protection(), ["", ""]);
    });

    it("return with the site if that service has moved to another name", async () => {
      await rig.up(front, "--https front=other.test:80");
      await rig.up(web() + front, SITE);
      assert.equal((await protection())[0], "shop_front=staff shop_web=staff");
    });

    it("return with the site if that service was rolled back and removed", async () => {
      await rig.swarm("service rollback -d shop_front");
      await rig.swarm("stack rm shop");
      assert.match(await rig.up(web(), `-p new ${SITE}`, 1), /had in stack shop/);
      await rig.up(web(), SITE);
      assert.deepEqual(await protection(), LOCKED);
    });
  });

  describe("when one deployment takes the site from a service that has them in the file", () => {
    const labelled = (name: string, labels: string) =>
      web(name, `entrypoint: ${name}, deploy: { labels: { ${labels} } }`);
    const front = web("front", "entrypoint: front");
    const locked = (site: string) => `skep.https: "${site}:80", ${PASSWORD}: staff`;
    const TAKE = "--https front=shop.test:80";
    beforeEach(() => rig.up(labelled("web", locked("shop.test")) + front));

    for (const [how, file, flags] of [
      ["is removed", front, `${TAKE} --remove-orphans`],
      ["stays without a site", labelled("web", "") + front, TAKE],
      ["moves to another name", labelled("web", locked("other.test")) + front, TAKE],
      ["leaves a new path below it", front, "--https front=shop.test/admin:80 --remove-orphans"],
      [
        "is followed by a site in the file",
        labelled("front", 'skep.https: "shop.test:80"'),
        "--remove-orphans",
      ],
    ] as const)
      it(`are demanded if that service ${how}, and can be ended afterwards`, async () => {
        const before = await rig.specs();
        const refusal = await rig.up(file, `${flags} --yes`, 1);
        assert.deepEqual(await rig.specs(), before);
        const [, advice = ""] = /at service shop_web.* add (.*) to swarm up/.exec(refusal) ?? [];
        await rig.up(file, `${flags} --yes ${advice.replaceAll("SERVICE", "front")}`);
        assert.match(await rig.labels(PASSWORD), /shop_front=staff/);
        await rig.up(file, "--https-option front.password=");
        assert.doesNotMatch(await rig.labels(PASSWORD), /shop_front/);
      });

    it("are demanded of a service that is only renamed, if the same edit drops them", async () => {
      const renamed = (labels: string) => labelled("web", labels).replace("web:", "app:") + front;
      const open = renamed('skep.https: "shop.test:80"');
      assert.match(await rig.up(open, "--remove-orphans", 1), /at service shop_web/);
      await rig.up(renamed(locked("shop.test")), "--remove-orphans");
      assert.equal(await rig.labels(PASSWORD), "shop_app=staff");
      await rig.up(open);
      assert.equal(await rig.labels(PASSWORD), "");
    });

    it("can be ended at that service first, as the refusal says", async () => {
      const [before, after] = [labelled("web", 'skep.https: "shop.test:80"'), labelled("web", "")];
      const refusal = await rig.up(after + front, `${TAKE} --https-option front.password=`, 1);
      assertMentions(refusal, "skep.https.password", "service shop_web");
      await rig.up(before + front);
      await rig.up(after + front, TAKE);
      assert.deepEqual(await protection(), ["", ""]);
    });

    it("are not demanded of a path that goes on to inherit the same ones", async () => {
      const path = "--https front=shop.test/api:80";
      await rig.up(labelled("web", locked("shop.test:80,shop.test/api")) + front);
      await send(rig.admin, "POST /secrets/create", { body: { Name: "all", Data: btoa("c:d") } });
      const file = labelled("web", locked("shop.test")) + front;
      assert.match(await rig.up(file.replace("staff", "all"), path, 1), /at service shop_web/);
      await rig.up(file, path);
      assert.equal(await rig.labels(PASSWORD), "shop_web=staff");
      assert.match(await rig.swarm("service update -d --https-password= shop_web", 1), /inherits/);
    });

    it("are not demanded of a path below, if another service keeps the site protected", async () => {
      const file = labelled("app", locked("shop.test")) + front;
      await rig.up(file, "--https front=shop.test/admin:80 --remove-orphans");
      assert.equal(
        await rig.swarm("proxy ls --format '{{.Protection}}'"),
        "password\npassword (from shop.test)\n",
      );
    });
  });

  it("are demanded of a path that another service of the project gets below a removed site", async () => {
    await rig.up(web(), `${SITE} ${LOCK}`);
    await rig.swarm("stack rm shop");
    const [api, path] = [web("api", "entrypoint: api"), "--https api=shop.test/admin:80"];
    const [, advice = ""] = / add (.*) to swarm up/.exec(await rig.up(api, path, 1)) ?? [];
    await rig.up(api, `${path} ${advice.replaceAll("SERVICE", "api")}`);
    assert.deepEqual(await protection(), ["shop_api=staff", "shop_api=10.0.0.0/8"]);
  });

  it("are demanded for a removed service's second site, after its first has returned", async () => {
    await rig.up(web(), `--https web=a.test:80,b.test:80 ${LOCK}`);
    await rig.swarm("stack rm shop");
    const [front, api] = [web("front", "entrypoint: front"), web("api", "entrypoint: api")];
    await rig.up(front, "--https front=a.test:80");
    assert.match(await rig.up(front + api, "--https api=b.test:80", 1), /had in stack shop/);
  });

  it("are demanded of a path that returns after the site above it was removed", async () => {
    const path = "--https web=shop.test/admin:80";
    await rig.up(web(), `-p front ${SITE} ${LOCK}`);
    await rig.up(web(), path);
    await rig.up(web(), "--https web=");
    await rig.swarm("stack rm front");
    assert.match(await rig.up(web(), path, 1), /had in stack front/);
    assert.match(await rig.swarm("service rollback -d shop_web", 1), /had in stack front/);
  });

  it("are demanded of another service if the file has them, and end with an edit of their own service", async () => {
    const labelled = (more: string) =>
      web("web", `deploy: { labels: { skep.https: "shop.test:80", ${more} } }`);
    const api = web("api", "entrypoint: api");
    const locked = labelled(`${PASSWORD}: staff`) + api;
    await rig.up(locked);
    await rig.swarm("service rm shop_web");
    assert.match(await rig.up(locked, "api --https api=shop.test:80", 1), /had in stack shop/);
    await rig.up(labelled("") + api);
    assert.deepEqual(await protection(), ["", ""]);
  });

  it("do not end without a word if the file drops their labels", async () => {
    const open = web("web", 'deploy: { labels: { skep.https: "shop.test:80" } }');
    await rig.up(open.replace('80"', `80", ${PASSWORD}: staff`));
    assertMentions(await rig.announces(open, "", "site keep shop_web shop.test"), PASSWORD);
    assert(!(await rig.up(open)).includes(PASSWORD));
  });

  it("stay with their site by the refusal's advice, if the file has dropped that", async () => {
    await rig.up(web("web", 'deploy: { labels: { skep.https: "shop.test:80" } }'), LOCK);
    const [, advice] = /as with (--https \S+)\. /.exec(await rig.up(web(), "", 1)) ?? [];
    await rig.up(web(), advice);
    assert.equal(await rig.labels("skep.https"), "shop_web=shop.test:80");
    assert.deepEqual(await protection(), LOCKED);
  });

  it("are not demanded by flag if the file has them", async () => {
    const file = web(
      "web",
      `deploy: { labels: { skep.https: "shop.test:80", ${ALLOW}: 10.0.0.0/8 } }`,
    );
    await rig.up(file, "--https-option web.password=staff");
    await rig.swarm("stack rm shop");
    const [, advice = ""] = / add (.*) to swarm up/.exec(await rig.up(file, "-p new", 1)) ?? [];
    await rig.up(file, `-p new ${advice.replaceAll("SERVICE", "web")}`);
    assert.deepEqual(await protection(), ["new_web=staff", "new_web=10.0.0.0/8"]);
  });

  it("are demanded of a path below the site, and of an admin after a team had it", async () => {
    await rig.up(web(), `${SITE} --https-option web.allow=10.0.0.0/8`);
    await rig.swarm("invite ada --project shop --yes");
    await rig.swarm("stack rm shop");
    for (const site of [SITE, "--https web=shop.test/admin:80"]) {
      const refusal = await rig.up(web(), `-p new ${site}`, 1);
      assertMentions(refusal, "skep.https.allow", "stack shop");
      assert.doesNotMatch(refusal, /10\.0\.0\.0/);
    }
  });

  it("end with their site only if they are named", async () => {
    await rig.up(web(), `${SITE} ${LOCK}`);
    const unlock = "--https-option web.password= --https-option web.allow=";
    assert.ok((await rig.up(web(), "--https web=", 1)).includes(unlock));
    const update = "service update -d shop_web";
    for (const flag of ["--https=", "--label-rm skep.https"])
      assert.match(await rig.swarm(`${update} ${flag}`, 1), /--https-password= --https-allow=/);
    await rig.swarm("stack rm shop");
    assert.ok((await rig.up(web(), "--https web=", 1)).includes(unlock));
    await rig.up(web());
    assert.deepEqual(await protection(), LOCKED);
    await rig.up(web(), `--https web= ${unlock}`);
    assert.deepEqual(await protection(), ["", ""]);
    await rig.up(web(), `${SITE} ${LOCK}`);
    await rig.swarm(`${update} --https= --https-password= --https-allow=`);
    assert.deepEqual(await protection(), ["", ""]);
  });

  it("do not end because the file drops the site, unless it names them", async () => {
    const labelled = (label: string) => web("web", `deploy: { labels: { ${label} } }`);
    await rig.up(labelled('skep.https: "shop.test:80"'), "--https-option web.password=staff");
    assert.match(await rig.up(web(), "", 1), /--https-option web.password=,/);
    await rig.up(labelled(`${PASSWORD}: ""`));
    assert.deepEqual(await protection(), ["", ""]);
  });

  it("outlast a rollback to a release without them", async () => {
    await rig.up(web(), SITE);
    await rig.up(web("web", "hostname: new"), LOCK);
    await rig.swarm("stack rollback -d --force shop");
    assert.equal((await rig.specs())[0]!.TaskTemplate.ContainerSpec!.Hostname, undefined);
    assert.deepEqual(await protection(), LOCKED);
    await rig.swarm("service rollback -d --to 1 shop_web");
    assert.deepEqual(await protection(), LOCKED);
  });

  for (const rollback of ["stack rollback -d --force --yes shop", "service rollback -d shop_web"])
    it(`are demanded with a site that "${rollback}" has removed`, async () => {
      await rig.up(web());
      await rig.up(web(), `${SITE} ${LOCK}`);
      await rig.swarm(rollback);
      await rig.up(web("web", "hostname: new"));
      assert.deepEqual(await protection(), ["", ""]);
      for (const said of [
        await rig.up(web(), "--https web=other.test:80", 1),
        await rig.up(web() + web("app", "entrypoint: app"), "--https app=shop.test:80", 1),
        await rig.swarm("service update -d --https shop.test:80 shop_web", 1),
      ])
        assert.match(said, /before its rollback.*(web|app).password=staff .*allow=10.0.0.0\/8/);
      assert.match(
        await rig.up(web(), `${SITE} --https-option web.password=staff`, 1),
        /add --https-option web.allow=10.0.0.0\/8 to/,
      );
      await rig.up(web(), `${SITE} ${LOCK}`);
      await rig.up(web(), "--https web= --https-option web.password= --https-option web.allow=");
      await rig.up(web(), SITE);
      assert.deepEqual(await protection(), ["", ""]);
    });

  it("return with a site that a rollback has removed, also after the stack was removed", async () => {
    await rig.up(web());
    await rig.up(web(), `${SITE} ${LOCK}`);
    await rig.swarm("service rollback -d shop_web");
    await rig.swarm("stack rm shop");
    await rig.up(web(), SITE);
    assert.deepEqual(await protection(), LOCKED);
  });

  it("are still demanded if the stack has returned without that site", async () => {
    await rig.up(web());
    await rig.up(web(), `${SITE} ${LOCK}`);
    await rig.swarm("service rollback -d shop_web");
    await rig.swarm("stack rm shop");
    const withApp = web() + web("app", "entrypoint: app");
    assert.match(await rig.up(withApp, "--https app=shop.test:80", 1), /before its rollback/);
    await rig.up(web());
    assert.match(await rig.up(web(), SITE, 1), /before its rollback/);
    assert.match(await rig.up(withApp, "--https app=shop.test:80", 1), /before its rollback/);
  });

  it("outlast a rollback to a service that had the site before", async () => {
    await rig.up(web("old"), "--https old=shop.test:80");
    await rig.up(web(), `${SITE} ${LOCK} --remove-orphans`);
    await rig.swarm("stack rollback -d --force --yes shop");
    assert.deepEqual(
      (await rig.specs()).map(({ Name, Labels }) => [Name, Labels?.[PASSWORD], Labels?.[ALLOW]]),
      [["shop_old", "staff", "10.0.0.0/8"]],
    );
  });

  it("keep a rollback from giving the site to another service that lacks them", async () => {
    const both = web() + web("old", "entrypoint: old");
    await rig.up(both, "--https old=shop.test:80");
    await rig.up(both, `--https old= ${SITE} ${LOCK}`);
    assert.match(
      await rig.swarm("stack rollback -d --force --yes shop", 1),
      /shop_old cannot go back .* without the password/,
    );
  });

  it("do not close a public site without a word when a swap of sites is rolled back", async () => {
    const both = web() + web("next", "entrypoint: next");
    await rig.up(both, `${SITE} --https next=next.test:80 --https-option next.password=staff`);
    const swap = "--https web=next.test:80 --https next=shop.test:80";
    await rig.up(both, `${swap} --https-option next.password=`);
    const said = await rig.swarm("stack rollback -d --force --yes shop");
    const closes = /! The site (\S+) gets the skep.https.password .* swarm (.*)/g;
    const [[, site, advice] = [], ...others] = said.matchAll(closes);
    assert.deepEqual([site, others], ["shop.test", []]);
    await rig.swarm(`${advice} -d`);
    assert.deepEqual(await protection(), ["shop_next=staff", ""]);
  });

  it("end with a path, and the deployment says who gets its requests", async () => {
    const admin = "--https admin=shop.test/a/admin:80 --https-option admin.password=staff";
    await rig.up(web() + web("admin", "entrypoint: admin"), `${SITE} ${admin}`);
    assert.match(
      await rig.up(web(), "--remove-orphans"),
      /The site shop.test\/a\/admin of shop_admin ends, and shop_web gets its requests.* Its protection ends too/,
    );
  });

  it("end with a name, and the deployment says that a wildcard gets its requests", async () => {
    const { chain, key } = await serverCertificate("*.shop.test");
    const body = { Name: "star", Data: btoa(chain + key) };
    await send(rig.admin, "POST /secrets/create", { body });
    const star = "--https 'web=*.shop.test:80' --https-option web.certificate=star";
    await rig.up(web() + web("admin", "entrypoint: admin"), `${star} --https admin=a.shop.test:80`);
    assert.match(
      await rig.up(web(), "--remove-orphans"),
      /The site a.shop.test of shop_admin ends, and shop_web gets its requests/,
    );
  });

  it("are not said to end or to begin for a path that inherits them", async () => {
    const both = web() + web("admin", "entrypoint: admin");
    const own = "--https admin=shop.test/admin:80 --https-option admin.password=staff";
    await rig.up(both, `${SITE} --https-option web.password=staff ${own}`);
    const said = await rig.up(both, "--https-option admin.password=");
    assert.match(said, /shop.test\/admin inherits the skep.https.password of shop_web/);
    assert.doesNotMatch(said, /served without/);
    const back = await rig.swarm("stack rollback -d --force --yes shop");
    assert.doesNotMatch(back, /does not have now/);
    assert.deepEqual(await protection(), ["shop_admin=staff shop_web=staff", ""]);
  });

  it("keep a path from returning to a name that nothing protects any more", async () => {
    const both = web() + web("api", "entrypoint: api");
    await rig.up(both, `--https web=old.test:80 --https api=old.test/api:80 ${LOCK}`);
    await rig.up(both, `${SITE} --https api=shop.test/api:80`);
    assert.match(await rig.swarm("service rollback -d shop_api", 1), /old.test\/api .* would lose/);
  });

  it("go on protecting a path below, until it is removed or has its own", async () => {
    const api = web("api", "entrypoint: api");
    const both = api + web("web", "depends_on: [api]");
    await rig.up(both, `${SITE} --https api=shop.test/api:80 ${LOCK}`);
    assert.equal(
      await rig.swarm("proxy ls --format '{{.Protection}}'"),
      "password, 10.0.0.0/8\npassword (from shop.test), 10.0.0.0/8 (from shop.test)\n",
    );
    for (const said of [
      await rig.swarm("service rm shop_web", 1),
      await rig.swarm("service update -d --https-password= shop_web", 1),
      await rig.swarm("service update -d --https other.test:80 shop_web", 1),
      await rig.up(both, "--https-option web.password=", 1),
      await rig.up(api, "--remove-orphans", 1),
    ])
      assert.match(
        said,
        /shop.test\/api .* would lose .* --https-password staff --https-allow 10.0.0.0\/8 shop_api/,
      );
    assert.deepEqual(await protection(), LOCKED);
    await rig.swarm("stack rm shop");
    assert.deepEqual(await rig.specs(), []);
    assert.match(await rig.up(both, "api", 1), /shop.test\/api .* would come back without/);
    await rig.up(both, "--https-option web.password= --https-option api.password=staff");
    await rig.up(both, "--https-option api.password=");
    assert.deepEqual(await protection(), ["", LOCKED[1]]);
  });

  it("let a stack go whose services protect each other's paths, and return with it", async () => {
    const both = web() + web("api", "entrypoint: api");
    const sites = "--https web=a.test:80,b.test/web:80 --https api=b.test:80,a.test/api:80";
    await rig.up(
      both,
      `${sites} --https-option web.password=staff --https-option api.allow=10.0.0.0/8`,
    );
    const before = await rig.labels("skep.https");
    assert.match(await rig.swarm("stack rm shop"), /shop_web[^]*shop_api|shop_api[^]*shop_web/);
    assert.deepEqual(await rig.specs(), []);
    await rig.up(both);
    assert.deepEqual(await protection(), ["shop_web=staff", "shop_api=10.0.0.0/8"]);
    assert.equal(await rig.labels("skep.https"), before);
  });

  it("keep all of a stack that protects a path of another service", async () => {
    await rig.up(web() + web("api", "depends_on: [web]"), `${SITE} ${LOCK}`);
    await rig.swarm("service create -d --name side --https shop.test/side:80 nginx");
    assert.match(await rig.swarm("stack rm shop", 1), /shop.test\/side of service side would lose/);
    assert.equal((await rig.specs()).filter(({ Name }) => Name?.startsWith("shop_")).length, 2);
  });

  it("let a stack go if a site further above protects the other service's path too", async () => {
    await rig.up(web(), `--https web=shop.test/a:80 ${LOCK}`);
    const lock = "--https-password staff --https-allow 10.0.0.0/8";
    await rig.swarm(`service create -d --name top --https shop.test:80 ${lock} nginx`);
    await rig.swarm("service create -d --name side --https shop.test/a/b:80 nginx");
    await rig.swarm("stack rm shop");
    assert.equal((await rig.specs()).filter(({ Name }) => Name?.startsWith("shop_")).length, 0);
  });

  it("deploy nothing if one is wrong", async () => {
    for (const [flags, message] of [
      ["--https-option web.password=staff", /needs a site: add --https web=/],
      [`${SITE} --https-option web.password=ann:hush`, /takes the name of a secret/],
      [`${SITE} --https-option web.password=typo`, /no such secret/],
      [`${SITE} --https-option web.pasword=staff`, /use one of .*password/],
      ["--https web=xn--0.shop.test:80", /not a DNS name/],
      [`${SITE} --https-option db.log=true`, /names no service/],
      [`${SITE} --https-option web.allow=office`, /not an address/],
    ] as const) {
      const said = await rig.up(web(), flags, 1);
      assert.match(said, message);
      assert.doesNotMatch(said, /hush/);
    }
    assert.deepEqual(await rig.specs(), []);
  });

  for (const [where, more, flags] of [
    ["in the file", `deploy: { labels: { skep.https: "shop.test:80", ${PASSWORD}: users } }`, ""],
    ["beside the file", "", `${SITE} --https-option web.password=users`],
  ] as const)
    it(`follow the content of a secret of the file that is named ${where}`, async () => {
      const file = `${web("web", more)}secrets: { users: { file: ./users } }`;
      rig.write("shop/users", "ann:one");
      await rig.up(file, flags);
      assert.equal(await rig.labels(PASSWORD), "shop_web=shop_users");
      rig.write("shop/users", "ann:two");
      await rig.up(file);
      assert.equal(await rig.labels(PASSWORD), "shop_web=shop_users.2");
      assert.match(await rig.up(file, "--plan"), /Nothing would change/);
      assert.match(await rig.swarm("secret ls"), /shop_users\s/, "a rollback needs it");
    });

  it("show requests in the log of the project, and to a team that may not see the proxy", async () => {
    const [red, blue] = [await rig.as("operator", "red"), await rig.as("operator", "blue")];
    await rig.swarm("team update red --domain shop.test");
    await rig.up(
      web("web", "deploy: { labels: { skep.team: red } }"),
      `${SITE} --https-option web.log=true`,
    );
    const taskId = "of-the-proxy";
    await rig.cluster.store.update((tx) =>
      tx.create("task", aTask(taskId, tx.view.service.resolve("skep-proxy"))),
    );
    rig.cluster.logs = {
      async *subscribeLogs({ selector, withRequests }) {
        const context = {
          serviceId: selector!.serviceIds[0]!,
          nodeId: "n1",
          taskId,
          container: "@proxy",
        };
        const line = make("LogMessage", {
          context,
          timestamp: "2020-01-01T00:00:00Z",
          data: Buffer.from("GET /"),
        });
        if (withRequests) yield make("SubscribeLogsMessage", { messages: [line] });
      },
    };
    assert.match(
      await rig.swarm(`compose -f ${join(rig.root, rig.file)} logs`),
      /^web@proxy +\| GET \/\n$/,
    );
    const service = await readService(red, "shop_web");
    const read = (api: Api) =>
      Readable.from(serviceLines(api, service, {}, new AbortController().signal)).toArray();
    const [line] = (await read(red)) as ServiceLine[];
    assert.match(await openLogNames(red, {}, 1)(line!), /^shop_web@/);
    await assert.rejects(read(blue), { code: "denied" });
  });

  it("give a wildcard a certificate that the same deployment stores, and no task mounts", async () => {
    const { chain, key } = await serverCertificate("*.shop.test");
    rig.write("shop/tls.pem", chain + key);
    const file = `${web()}secrets: { tls: { file: ./tls.pem } }`;
    await rig.up(file, "--https 'web=*.shop.test:80' --https-option web.certificate=tls");
    assert.equal(await rig.labels("skep.https.certificate"), "shop_web=shop_tls");
    assert.match(await rig.swarm("secret rm shop_tls", 1), /in use by the following service/);
  });
});
