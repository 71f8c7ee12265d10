/** The images of the example with sidecars in docs/services.md, from this machine's nginx and PostgreSQL. */
import { makePostgresTar, postgresProgram } from "./data-lab.ts";
import type { LabImage } from "./lab.ts";
import type { Machine } from "./machine.ts";

const BASE = "shop-base:test";

/** Records its start and end in the database, and does not end while the table `holds` names it. */
const phase = (name: string, work = "") => `
sql() { psql -qAtX -U postgres -c "$1"; }
sql "create table if not exists runs (what text, task text); create table if not exists holds (what text)" 2>/dev/null
sql "insert into runs values ('${name} began', '$TASK')"
while [ -n "$(sql "select 1 from holds where what = '${name}'")" ]; do sleep 0.5; done
${work}
sql "insert into runs values ('${name}', '$TASK')"`;

const SCRIPTS = {
  migrate: phase("migrate", `[ -z "$BROKEN" ] || { echo "column x is missing" >&2; exit 3; }`),
  render: phase("render", `echo "{\\"host\\":\\"$TASK\\"}" >$1/index.html; echo rendered`),
  "warm-cache": phase("warm-cache"),
  "flush-cache": phase("flush-cache"),
  serve: "trap exit TERM; httpd -f -p 127.0.0.1:8000 -h /pages & wait",
  database: `
data=/var/lib/postgresql/data/pg
echo nobody:x:65534:65534::/:/bin/sh >>/etc/passwd; chmod 1777 /tmp
[ -e $data/PG_VERSION ] || {
  mkdir -p $data; chown nobody $data; echo "$POSTGRES_PASSWORD" >/tmp/password
  su nobody -s /bin/sh -c "${postgresProgram("initdb")} -N -A md5 --pwfile /tmp/password -U postgres $data"
  echo host all all all md5 >>$data/pg_hba.conf
}
exec su nobody -s /bin/sh -c "exec ${postgresProgram("postgres")} -D $data -h '*' -k /tmp"`,
};

const COMMANDS = { "shop:1": "serve", "nginx:1.27": "nginx", "postgres:17": "database" };

async function equip(machine: Machine): Promise<void> {
  for (const [name, script] of Object.entries(SCRIPTS))
    machine.write(`/root/scripts/${name}`, `#!/bin/sh -e\n${script}\n`);
  await machine.run(
    `chmod +x scripts/* && docker create --name base ${BASE} true && docker cp scripts/. base:/bin`,
  );
  for (const [image, command] of Object.entries(COMMANDS))
    await machine.run(`docker commit -c 'CMD ["${command}"]' base ${image}`);
  await machine.run("docker rm base");
}

export const SHOP_IMAGES: LabImage = {
  name: BASE,
  make: (dir) => makePostgresTar(dir, ["/usr/sbin/nginx", postgresProgram("psql")]),
  equip,
};

/** `/ready` answers 503 while /pages/busy exists. */
export const NGINX_CONF = `daemon off; user root; pid /tmp/nginx.pid; error_log stderr notice;
events {}
http {
  access_log off;
  ${["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map((kind) => `${kind}_temp_path /tmp/${kind};`).join(" ")}
  server {
    listen 80;
    location = /ready { if (-f /pages/busy) { return 503; } proxy_pass http://127.0.0.1:8000/; }
    location / { proxy_pass http://127.0.0.1:8000; }
  }
}`;
