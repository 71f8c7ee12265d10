import assert from "node:assert/strict";
import { createPublicKey, KeyObject, webcrypto, X509Certificate } from "node:crypto";
import * as fc from "fast-check";
import { verifyChain } from "../../ca/chain.ts";
import { createCsr, verifyCsr } from "../../ca/csr.ts";
import { certificateExpiryMs, openIssuer, signLeaf } from "../../ca/leaf.ts";
import { crossSign, createRoot, parseBundle } from "../../ca/root.ts";
import { exportKey, newKeyPair, x509 } from "./library.ts";
import { systemClock } from "../../lib/clock.ts";
import { isSwarmError } from "../../lib/errors.ts";
import { systemRandom } from "../../lib/random.ts";
import { createTestCa } from "../fakes/certificates.ts";

const MODULES = { clock: systemClock, random: systemRandom };
const SUBJECT = { nodeId: "n", role: "worker", clusterId: "c" } as const;
const HOUR_MS = 3_600_000;

describe("node certificate", () => {
  it("contains the node, role, cluster and server names", async () => {
    const ca = await createTestCa("cluster1");
    const manager = new X509Certificate((await ca.issue({ nodeId: "n1" })).certificate);
    assert.equal(manager.subject, "O=cluster1\nOU=swarm-manager\nCN=n1");
    assert.equal(manager.subjectAltName, "DNS:swarm-manager, DNS:n1, DNS:swarm-ca");
    const issued = await ca.issue({ nodeId: "n2", role: "worker" });
    const worker = new X509Certificate(issued.certificate);
    assert.equal(worker.subjectAltName, "DNS:swarm-worker, DNS:n2");
    assert.equal(worker.ca, false);
    const serverAndClient = ["1.3.6.1.5.5.7.3.1", "1.3.6.1.5.5.7.3.2"];
    assert.deepEqual(worker.keyUsage, serverAndClient);
    const root = new X509Certificate(ca.root.certificate);
    assert.ok(worker.checkIssued(root) && worker.verify(root.publicKey));
  });

  it("is backdated by an hour, and expires no later than its issuer", async () => {
    const ca = await createTestCa();
    const start = systemClock.now();
    const leaf = new X509Certificate((await ca.issue({ expiryMs: HOUR_MS })).certificate);
    assert.ok(Math.abs(Date.parse(leaf.validFrom) - (start - HOUR_MS)) < 60_000);
    assert.ok(Math.abs(Date.parse(leaf.validTo) - (start + HOUR_MS)) < 60_000);
    const long = new X509Certificate((await ca.issue({ expiryMs: 1e12 })).certificate);
    assert.equal(long.validTo, new X509Certificate(ca.root.certificate).validTo);
  });

  it("ignores a configured expiry below one hour", () => {
    assert.equal(certificateExpiryMs(0), 90 * 24 * HOUR_MS);
    assert.equal(certificateExpiryMs(HOUR_MS * 1e6 - 1e6), 90 * 24 * HOUR_MS);
    assert.equal(certificateExpiryMs(HOUR_MS * 1e6), HOUR_MS);
  });

  it("is followed by the issuer's intermediates", async () => {
    const [current, next] = [await createRoot(MODULES), await createRoot(MODULES)];
    const cross = await crossSign(current, next.certificate, MODULES);
    const { csr } = await createCsr();
    const issuer = openIssuer({ ...next, intermediates: cross });
    const chain = await signLeaf(csr, SUBJECT, issuer, 1e9, MODULES);
    const [leaf, intermediate, ...more] = parseBundle(chain);
    assert.equal(more.length, 0);
    assert.equal(intermediate?.toString(), cross);
    assert.ok(leaf?.verify(intermediate.publicKey));
  });

  it("leads to both roots of a rotation, whatever identifier a user's root states for its key", async () => {
    const own = await createRoot(MODULES);
    const { csr } = await createCsr();
    for (const stated of [[], [new x509.SubjectKeyIdentifierExtension("0102030405060708")]]) {
      const keys = await newKeyPair();
      const made = await x509.X509CertificateGenerator.createSelfSigned({
        name: "CN=theirs",
        keys,
        extensions: [new x509.BasicConstraintsExtension(true), ...stated],
      });
      const theirs = { certificate: made.toString("pem"), key: await exportKey(keys.privateKey) };
      for (const [current, next] of [
        [own, theirs],
        [theirs, own],
      ] as const) {
        const intermediates = await crossSign(current, next.certificate, MODULES);
        const issuer = openIssuer({ ...next, intermediates });
        const chain = await signLeaf(csr, SUBJECT, issuer, HOUR_MS, MODULES);
        for (const { certificate } of [current, next])
          assert.doesNotThrow(() => verifyChain(chain, parseBundle(certificate)));
      }
    }
  });

  it("has roots and intermediates with the name and extensions that another implementation writes", async () => {
    const current = await createRoot(MODULES);
    const next = await createRoot(MODULES);
    const issuer = new x509.X509Certificate(current.certificate);
    const cross = new x509.X509Certificate(await crossSign(current, next.certificate, MODULES));
    const name = new x509.Name([{ CN: ["swarm-ca"] }]);
    assert.deepEqual(issuer.subjectName.toArrayBuffer(), name.toArrayBuffer());
    const { keyCertSign, cRLSign } = x509.KeyUsageFlags;
    for (const made of [issuer, cross]) {
      assert.ok(await made.verify({ publicKey: issuer.publicKey }));
      const expected = [
        new x509.BasicConstraintsExtension(true, undefined, true),
        new x509.KeyUsagesExtension(keyCertSign | cRLSign, true),
        await x509.SubjectKeyIdentifierExtension.create(made.publicKey),
      ];
      for (const one of expected) assert.ok(made.getExtension(one.type)?.equal(one), one.type);
    }
    const authority = await x509.AuthorityKeyIdentifierExtension.create(issuer.publicKey);
    assert.ok(cross.getExtension(authority.type)?.equal(authority));
  });

  it("and its CSR can be parsed by another implementation, with any year", async () => {
    const root = await createRoot(MODULES);
    const { csr, key } = await createCsr();
    assert.ok(await new x509.Pkcs10CertificateRequest(csr).verify());
    const issuer = { ...openIssuer({ ...root, intermediates: "" }), notAfterMs: Date.UTC(2051, 0) };
    const pem = await signLeaf(csr, SUBJECT, issuer, 1e13, MODULES);
    assert.equal(new X509Certificate(pem).toString(), pem);
    assert.ok(new X509Certificate(pem).publicKey.equals(createPublicKey(key)));
    const leaf = new x509.X509Certificate(pem);
    const { publicKey } = new x509.X509Certificate(root.certificate);
    assert.ok(await leaf.verify({ publicKey, signatureOnly: true }));
    assert.equal(leaf.notAfter.toISOString(), "2051-01-01T00:00:00.000Z");
    const { digitalSignature } = x509.KeyUsageFlags;
    const expected = [
      new x509.BasicConstraintsExtension(false, undefined, true),
      new x509.KeyUsagesExtension(digitalSignature, true),
      await x509.SubjectKeyIdentifierExtension.create(leaf.publicKey),
      await x509.AuthorityKeyIdentifierExtension.create(publicKey),
    ];
    for (const one of expected) assert.ok(leaf.getExtension(one.type)?.equal(one), one.type);
  });

  const RSA = { modulusLength: 2048, publicExponent: Uint8Array.of(1, 0, 1) };
  for (const algorithm of [
    { name: "ECDSA", namedCurve: "P-384", hash: "SHA-384" },
    { name: "RSASSA-PKCS1-v1_5", hash: "SHA-256", ...RSA },
  ])
    it(`is issued for a CSR and by a root from another implementation, with ${algorithm.name}`, async () => {
      const keys = await webcrypto.subtle.generateKey(algorithm, true, ["sign", "verify"]);
      const made = { name: "CN=x, O=é", keys, signingAlgorithm: algorithm };
      const csr = (await x509.Pkcs10CertificateRequestGenerator.create(made)).toString("pem");
      const certificate = (await x509.X509CertificateGenerator.createSelfSigned(made)).toString();
      const root = { certificate, key: await exportKey(keys.privateKey), intermediates: "" };
      const leaf = new X509Certificate(
        await signLeaf(csr, SUBJECT, openIssuer(root), 1e9, MODULES),
      );
      const key = KeyObject.from(keys.publicKey);
      assert.ok(leaf.verify(key) && leaf.publicKey.equals(key));
      assert.equal(leaf.issuer, new X509Certificate(certificate).subject);
    });

  it("is never issued for another key, whichever byte of the CSR is changed", async () => {
    const { csr } = await createCsr();
    const key = await verifyCsr(csr);
    const der = Buffer.from(csr.replace(/-----[^-]+-----|\n/g, ""), "base64");
    const property = fc.property(fc.nat(der.length - 1), fc.nat(255), async (at, byte) => {
      const changed = Buffer.from(der).fill(byte, at, at + 1);
      const text = csr.replace(/\n[^-]+/, `\n${changed.toString("base64")}\n`);
      const outcome = await verifyCsr(text).catch((error: unknown) => error);
      assert.ok(isSwarmError(outcome, "invalid") || key.equals(outcome as Buffer));
    });
    await fc.assert(property, { numRuns: 300 });
  });

  it("is refused for a CSR that is unreadable, forged or of another key kind", async () => {
    const { csr } = await createCsr();
    assert.ok(await verifyCsr(csr));
    const der = Buffer.from(csr.replace(/-----[^-]+-----|\n/g, ""), "base64");
    der[der.length - 5] = (der[der.length - 5] ?? 0) ^ 1;
    const forged = `-----BEGIN CERTIFICATE REQUEST-----\n${der.toString("base64")}\n-----END CERTIFICATE REQUEST-----\n`;
    for (const bad of ["", "text", forged, "A".repeat(100_000), csr.slice(0, 200)]) {
      await assert.rejects(verifyCsr(bad), (error) => isSwarmError(error, "invalid"), bad);
    }
  });
});
