// The type and metadata of a Kubernetes object in protobuf, with the same fields as orlopctl (cmd/orlopctl/objects/kubernetes.h).

import { show, startsWith } from "/dashboard/bytes.js";

const MAGIC = Uint8Array.of(0x6b, 0x38, 0x73, 0), EMPTY = new Uint8Array();
const VARINT = 0, FIXED64 = 1, BYTES = 2, FIXED32 = 5;

/** [number, BigInt or bytes] for each field, up to the first malformed one. */
function* fields(message) {
  let at = 0;
  const varint = () => {
    for (let value = 0n, shift = 0n; at < message.length && shift < 70n; shift += 7n) {
      value |= BigInt(message[at] & 127) << shift;
      if (message[at++] < 128) return value;
    }
    return null;
  };
  for (let tag = varint(); tag !== null; tag = varint()) {
    const number = Number(tag >> 3n), kind = Number(tag & 7n);
    if (kind === FIXED64 || kind === FIXED32) {
      at += kind === FIXED64 ? 8 : 4;
      continue;
    }
    const value = kind === VARINT || kind === BYTES ? varint() : null;
    if (value === null || (kind === BYTES && value > message.length - at)) return;
    yield [number, kind === VARINT ? value : message.subarray(at, (at += Number(value)))];
  }
}

const all = (message, number, type) => [...fields(message)].filter(([n, value]) => n === number && typeof value === type).map(([, value]) => value);
const part = (message, number) => all(message, number, "object")[0] ?? EMPTY;
const string = (bytes) => new TextDecoder().decode(bytes);

// Each returns undefined for a missing field, which JSON.stringify() leaves out.
const text = (message, number) => string(part(message, number)) || undefined;
const integer = (message, number) => Number(BigInt.asIntN(64, all(message, number, "bigint")[0] ?? 0n)) || undefined;

function time(message, number) {
  const seconds = integer(part(message, number), 1);
  return seconds && new Date(seconds * 1000).toJSON()?.replace(".000", "");
}

function list(message, number, convert = string) {
  const items = all(message, number, "object").map(convert);
  return items.length === 0 ? undefined : items;
}

// These annotations hold the whole object as it was once applied, with a Secret's data.
const APPLIED_COPIES = ["kubectl.kubernetes.io/last-applied-configuration", "kapp.k14s.io/original", "objectset.rio.cattle.io/applied"];

function map(message, number) {
  const entries = list(message, number, (entry) => [string(part(entry, 1)), string(part(entry, 2))]);
  return entries && Object.fromEntries(entries.filter(([name]) => !APPLIED_COPIES.includes(name)));
}

const META = [[1, "name", text], [2, "generateName", text], [3, "namespace", text], [5, "uid", text], [7, "generation", integer], [8, "creationTimestamp", time],
  [9, "deletionTimestamp", time], [10, "deletionGracePeriodSeconds", integer], [11, "labels", map], [12, "annotations", map], [14, "finalizers", list]];

/** { apiVersion, kind, metadata }; null: the value is something else. */
export function kubernetesObject(value) {
  if (!startsWith(value, MAGIC)) return null;
  const object = value.subarray(MAGIC.length), type = part(object, 1), meta = part(part(object, 2), 1);
  const kind = text(type, 2), metadata = Object.fromEntries(META.map(([number, name, read]) => [name, read(meta, number)]));
  if (kind === "Secret") for (const name in metadata.annotations) metadata.annotations[name] = "(masked)"; // any controller may copy the data there
  return { apiVersion: text(type, 1), kind, metadata };
}

/** Kubernetes keeps its Secrets there, whatever its own prefix is. */
export const isSecret = (key) => /^\/[^/]+\/secrets\//.test(show(key));

/** A Lease or an Event, which the changes view leaves out (cmd/orlopctl/extra/routine.h). */
export const isRoutine = (key) => /\/((master|peerserver)?leases|events)\//.test(show(key));

/** "v1 Pod default/web-1" */
export function kubernetesTitle({ apiVersion = "", kind = "", metadata: { namespace, name = "" } }) {
  return show(new TextEncoder().encode(`${apiVersion} ${kind} ${namespace === undefined ? "" : `${namespace}/`}${name}`.trim()));
}
