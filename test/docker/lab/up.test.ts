import assert from "node:assert/strict";
import { useLab } from "../../lab/lab.ts";
import { IMAGE } from "../busybox-image.ts";
import { until } from "../../system/until.ts";
import { installSkep } from "../../lab/install-skep.ts";
import { addRsync } from "../../lab/data-lab.ts";

const COMPOSE = `
x-base: &base { image: "${IMAGE}", init: true, stop_grace_period: 0s }
x-peer: &peer { <<: *base, command: busybox httpd -f -p 80 -h /bin }
services:
  migrate: { <<: *base, command: sh -c "echo migrated >>/data/rows", volumes: ["./data:/data"] }
  db:
    <<: *base
    command: busybox httpd -f -p 80 -h /data
    container_name: store
    ports: ["127.0.0.1:3001:80"]
    volumes: ["./data:/data", "./data/new/wal:/wal"]
    depends_on: { migrate: { condition: service_completed_successfully } }
  web:
    <<: *base
    entrypoint: []
    command: [/site/start.sh]
    environment: { OWN: "{{ .Name }}" }
    volumes: ["./site:/site:ro"]
    deploy: { replicas: 3 }
  peer1: { <<: *peer, healthcheck: { test: "busybox wget -qO /dev/null http://peer2/sh", interval: 1s, retries: 1 } }
  peer2: { <<: *peer, healthcheck: { test: "busybox wget -qO /dev/null http://peer1/sh", interval: 1s, retries: 1 } }
networks: { default: { driver: bridge } }
`;

describe("a project with swarm up on three machines", function () {
  this.timeout(400_000);
  const lab = useLab({ managers: 1, workers: 2 });
  const host = () => lab.member("m1").host;
  const UP = "cd /root/shop && swarm up --resolve-image never 2>&1";
  const inWeb = (script: string) => host().run(`swarm service exec shop_web sh -c '${script}'`);
  const rows = () => inWeb("busybox wget -qO- http://store/rows");
  const folder = () => host().run("cd /root/shop; find data -printf '%p %s %T@\\n'");

  it("runs, with its files on every node and its data copied in", async () => {
    await host().run("mkdir -p /root/shop/site /root/shop/data");
    host().write("/root/shop/compose.yaml", COMPOSE);
    host().write("/root/shop/site/start.sh", "#!/bin/sh\nexec sleep 999\n");
    await host().run(
      "cd /root/shop; chmod 755 site/start.sh; echo one >site/page; echo old >data/rows",
    );
    const before = await folder();
    await host().run(
      `docker run -d --name old --label com.docker.compose.project=shop ${IMAGE} sleep 999`,
    );
    assert.match((await host().try(UP)).out, /still runs under Compose/);
    await host().run("docker rm -f old");
    assert.match(
      await host().run(UP),
      /data is copied into the volume shop_dir\.data[^]*Created volume shop_dir\.data on [^]*shop_migrate has completed\.\nAll 4 other services run/,
    );
    assert.equal(new Set((await lab.settled("shop_web", 3)).map(({ NodeID }) => NodeID)).size, 3);
    assert.equal(await rows(), "old\nmigrated");
    assert.equal(await inWeb("cat /site/page; echo $OWN"), "one\n{{ .Name }}");
    assert.equal(await folder(), before);
    assert.equal((await host().try("swarm doctor")).out.match(/^broken.*/m), null);
  });

  it("rolls out a changed file, and does not copy the data again", async () => {
    await host().run("cd /root/shop; echo two >site/page; echo other >data/rows");
    assert.match(await host().run(UP), /data is not copied again.*rows has changed since/);
    assert.deepEqual([await inWeb("cat /site/page"), await rows()], ["two", "old\nmigrated"]);
  });

  it("rolls back a release that crashes, with its files", async () => {
    await host().run(
      "cd /root/shop; echo three >site/page; printf '#!/bin/sh\\nsleep 2; echo broken; exit 3' >site/start.sh",
    );
    await host().run("echo newer >/root/shop/data/rows");
    const { code, out } = await host().try(UP);
    assert.equal(code, 1, out);
    assert.match(out, /broken/);
    await lab.settled("shop_web", 3);
    assert.equal(await inWeb("cat /site/page"), "two");
  });

  it("finds its data again after the stack was removed", async () => {
    await host().run(
      "cd /root/shop; printf '#!/bin/sh\\nexec sleep 999' >site/start.sh; swarm stack rm shop",
    );
    assert.match((await host().try(UP)).out, /rows is newer than everything in the volume/);
    const plain = await host().try("cd /root/shop; swarm stack deploy shop");
    assert.match(plain.err, /has left data of stack shop/);
    await host().run("touch -d 2020-01-01 /root/shop/data/rows");
    await host().run(UP);
    assert.equal(await rows(), "old\nmigrated\nmigrated");
  });

  /** Writes a project, and returns the beginning of a script that runs in its folder. */
  async function project(name: string, services: string): Promise<string> {
    await host().run(`mkdir -p /root/${name}`);
    const base = `x-base: &base { image: "${IMAGE}", init: true, stop_grace_period: 0s, command: sleep 999 }`;
    host().write(`/root/${name}/compose.yaml`, `${base}\nservices:\n${services}`);
    return `cd /root/${name}; exec 2>&1;`;
  }

  it("builds on a node if this machine has no engine", async () => {
    const there = await project(
      "built",
      "  web: { build: { context: ., args: { WORD: hi } }, command: sleep 999, init: true, deploy: { replicas: 3 } }",
    );
    host().write(
      "/root/built/Dockerfile",
      `FROM ${IMAGE}\nARG WORD\nCOPY . /app\nRUN echo $WORD >/app/word`,
    );
    host().write("/root/built/.dockerignore", "secret\n");
    const up = `${there} touch page secret; DOCKER_HOST=unix:///none swarm up`;
    const shown = await host().run(`export BUILDKIT_PROGRESS=plain; ${up}`);
    assert.match(shown, /Building built-web on [^]*COPY \. \/app/);
    await lab.settled("built_web", 3);
    const seen = await host().run("swarm service exec built_web sh -c 'cd /app; cat word; echo *'");
    assert.equal(seen, "hi\nDockerfile compose.yaml page word");
    host().write("/root/built/Dockerfile", `FROM ${IMAGE}\nRUN echo no such step; exit 3`);
    const { code, out } = await host().try(`${up} --build`);
    assert.equal(code, 1);
    assert.match(out, /no such step[^]*built-web was not built, so nothing was deployed/);
  });

  for (const [name, swarm] of Object.entries({
    own: "swarm",
    remote: "DOCKER_HOST=unix:///none swarm",
    teams: "swarm --team makers",
  }))
    it(`deploys what compose build has made, once, with "${swarm}"`, async () => {
      const there = await project(
        name,
        "  web: { build: ., command: sleep 999, init: true, stop_grace_period: 0s }",
      );
      const run = (line: string) => host().run(`${there} ${swarm} ${line}`);
      const word = () => run(`service exec ${name}_web cat /word`);
      const write = (text: string) =>
        host().write(`/root/${name}/Dockerfile`, `FROM ${IMAGE}\nRUN echo ${text} >/word`);
      if (name === "teams") await host().run("swarm team create makers");
      write(`${name}-one`);
      await run("up");
      write(`${name}-two`);
      await run("compose build");
      assert.equal(await word(), `${name}-one`);
      await run("up");
      assert.equal(await word(), `${name}-two`);
      await run(`stack rollback ${name}`);
      assert.doesNotMatch(await run("up"), /Using the build/);
      assert.equal(await word(), `${name}-one`);
      write(`${name}-three`);
      await run("down");
      await run("up");
      // Without data or a site, only a team's project keeps its release history, and so knows of the rollback.
      assert.equal(await word(), name === "teams" ? "teams-one" : `${name}-two`);
    });

  it("runs a one-shot once, and brings back a server that answers a signal with 0", async () => {
    const there = await project(
      "shot",
      `  keys: { <<: *base, command: sh -c "echo $$V >>/data/runs", environment: ["V=\${V}"], volumes: ["keys:/data"] }
  app:
    <<: *base
    command: sh -c "trap 'exit 0' TERM QUIT; sleep 999 & wait"
    stop_grace_period: 5s
    volumes: ["keys:/data"]
    depends_on: [keys]
volumes: { keys: }`,
    );
    const up = (word: string) => host().run(`${there} V=${word} swarm up --resolve-image never`);
    for (const word of ["one", "one", "two"])
      assert.match(await up(word), /shot_keys has completed/);
    for (const command of ["stop", "kill -s QUIT"]) {
      const [task] = await lab.settled("shot_app", 1);
      const node = await host().run(
        `swarm node inspect -f '{{.Description.Hostname}}' ${task!.NodeID}`,
      );
      await lab.member(node).host.run(`docker ${command} $(docker ps -qf name=shot_app)`);
      await until(
        "the server is back",
        async () => (await lab.settled("shot_app", 1))[0]!.ID !== task!.ID,
      );
    }
    assert.equal(await host().run("swarm service exec shot_app cat /data/runs"), "one\ntwo");
    assert.doesNotMatch((await host().try("swarm doctor")).out, /^(broken|warning).*shot_/m);
  });

  it("copies the data of a team's operator in", async () => {
    const there = await project(
      "team",
      '  db: { <<: *base, volumes: ["./data:/data", "./data/wal:/wal"] }',
    );
    await host().run(`${there} mkdir -m 700 data; echo old >data/rows; chown -R 999 data
      swarm team create web; swarm --team web up --resolve-image never`);
    const script = "cat /data/rows; busybox stat -c %u:%a /data";
    assert.equal(
      await host().run(`swarm --team web service exec team_db sh -c '${script}'`),
      "old\n999:700",
    );
    assert.match(await host().run("swarm --team web volume ls"), /team_dir\.data/);
  });

  it("keeps a stack with the engine's socket on the machine that has its volume", async () => {
    const there = await project(
      "one",
      `  a: *base
  b: { <<: *base, volumes: ["/var/run/docker.sock:/var/run/docker.sock"] }
  c: { <<: *base, volumes: ["rows:/data", "/srv/one/new:/new"] }
volumes: { rows: }`,
    );
    await lab.member("w2").host.run(`docker run --rm -v one_rows:/data ${IMAGE} touch /data/old`);
    await until("the volume is reported", async () =>
      (await host().run("swarm volume ls")).includes("one_rows"),
    );
    await host().run(`${there} swarm up --resolve-image never; swarm service update --force one_a`);
    const names = await lab
      .member("w2")
      .host.run("docker ps --format {{.Names}} --filter name=one_");
    assert.deepEqual(names.match(/^one_./gm)?.toSorted(), ["one_a", "one_b", "one_c"]);
    await lab.member("w2").host.run("test -d /srv/one/new");
  });

  it("moves such a stack as a whole", async () => {
    for (const member of lab.members) await addRsync(member.host);
    const there = await project(
      "hub",
      '  a: { <<: *base, network_mode: host }\n  b: { <<: *base, volumes: ["./data:/data"] }',
    );
    await host().run(`${there} swarm up --resolve-image never`);
    const nodes = async () => {
      const all = await host().run(
        "swarm stack ps hub --filter desired-state=running --format '{{.Node}} {{.CurrentState}}'",
      );
      assert.equal(all.match(/Running/g)?.length, 2, all);
      return [...new Set(all.match(/^\S+/gm))];
    };
    const [first] = await nodes();
    const said = await host().run(
      `exec 2>&1; swarm node drain --with-data ${first} && swarm node activate ${first}`,
    );
    const after = await nodes();
    assert.ok(after.length === 1 && after[0] !== first, `${after.join()}: ${said}`);
  });

  it("runs the image's command without its entrypoint, and keeps a volume of the image through a release", async () => {
    const there = await project(
      "image",
      '  app: { build: ., init: true, entrypoint: [], environment: ["V=${V}"] }',
    );
    host().write(
      "/root/image/Dockerfile",
      `FROM ${IMAGE}\nVOLUME /state\nENTRYPOINT ["false"]\nCMD ["sleep", "999"]`,
    );
    const up = (version: number) => `${there} V=${version} swarm --team art up`;
    await host().run("swarm team create art");
    assert.match(await host().run(up(1)), /keeps \/state in a volume of its image/);
    await host().run("swarm service exec image_app touch /state/row");
    await host().run(up(2));
    assert.equal(
      await host().run("swarm service exec image_app sh -c 'echo $V /state/*'"),
      "2 /state/row",
    );
  });

  it("copies a named volume from a machine that is no node", async () => {
    const laptop = await lab.site.add("laptop");
    await laptop.boot();
    await installSkep(laptop);
    const invitation = await host().run(
      "swarm access open >/dev/null; swarm access invite boss --role admin | grep ^skep_",
    );
    const app = `{ image: "${IMAGE}", init: true, command: sleep 999, volumes: ["db:/db"] }`;
    laptop.write("/root/lap/compose.yaml", `services: { app: ${app} }\nvolumes: { db: }`);
    const said = await laptop.run(`cd lap; exec 2>&1; echo ${invitation} | swarm login
      docker volume create --label com.docker.compose.project=lap lap_db
      (cd /var/lib/docker/volumes/lap_db/_data; echo old >rows; chown -R 999 .; chmod 700 .)
      swarm up --resolve-image never`);
    assert.match(said, /The volume lap_db of this machine is copied/);
    assert.equal(
      await host().run(
        "swarm service exec lap_app sh -c 'cat /db/rows; busybox stat -c %u:%a /db'",
      ),
      "old\n999:700",
    );
    assert.equal(await laptop.run("docker ps --all --quiet; docker images --all --quiet"), "");
  });
});
