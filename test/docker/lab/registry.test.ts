import assert from "node:assert/strict";
import { useLab } from "../../lab/lab.ts";
import { REGISTRY } from "../../lab/site-services.ts";

const IMAGE = `${REGISTRY.host}/private:1`;

describe("a stack with an image from a registry that needs a login", function () {
  this.timeout(300_000);
  const lab = useLab({ managers: 1, workers: 0 });

  /** Pushes a new image under the same tag, and leaves none on the machine. Returns its digest. */
  async function push(release: number): Promise<string> {
    const out = await lab.member("m1").host.run(`set -e
      tar -C /usr -c bin/busybox | docker import --change 'ENV RELEASE=${release}' - ${IMAGE} >/dev/null
      docker push ${IMAGE}
      docker image rm ${IMAGE} >/dev/null`);
    return /sha256:\w+/.exec(out)![0];
  }

  it("runs the most recently pushed image", async () => {
    const { host } = lab.member("m1");
    const { username, password } = REGISTRY;
    await host.run(
      `echo ${password} | docker login -u ${username} --password-stdin ${REGISTRY.host}`,
    );
    const web = { image: IMAGE, init: true, command: "busybox sleep 100000" };
    host.write("/root/compose.yaml", JSON.stringify({ services: { web } }));
    for (const release of [1, 2]) {
      const digest = await push(release);
      await host.run("swarm stack deploy --with-registry-auth -c /root/compose.yaml app");
      const format = "'{{.Spec.TaskTemplate.ContainerSpec.Image}}'";
      const image = await host.run(`swarm service inspect --format ${format} app_web`);
      assert.equal(image.trim(), `${IMAGE}@${digest}`);
      assert.match(
        await host.run("swarm service exec app_web busybox env"),
        RegExp(`RELEASE=${release}`),
      );
    }
  });
});
