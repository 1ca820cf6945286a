// aws-sdk-js v3 with the usual mistakes. It prints the id of each refused request, by mistake.

import { BUCKET, URL_OF_SERVER, load, say } from "./exercise.mjs";

const { S3Client, GetObjectCommand, PutObjectCommand } = load("@aws-sdk/client-s3");
const { getSignedUrl } = load("@aws-sdk/s3-request-presigner");

const s3 = new S3Client({ forcePathStyle: true });
const object = { Bucket: BUCKET, Key: "a cat.png" };
const { accessKeyId, secretAccessKey } = await s3.config.credentials();
const idOf = async (url, options) => (await fetch(url, options)).headers.get("x-amz-request-id");

const inner = new S3Client({ forcePathStyle: true, endpoint: `http://localhost:${URL_OF_SERVER.port}` });
const innerLink = new URL(await getSignedUrl(inner, new GetObjectCommand(object)));
const link = await getSignedUrl(s3, new GetObjectCommand(object));
const upload = await getSignedUrl(s3, new PutObjectCommand({ ...object, ContentType: "image/png" }), {
  signableHeaders: new Set(["content-type"]),
});
const form = new FormData();
form.append("file", new Blob(["x"]));
const fromFile = new S3Client({ forcePathStyle: true, credentials: { accessKeyId, secretAccessKey: `${secretAccessKey}\n` } });

say({
  host: await idOf(URL_OF_SERVER.origin + innerLink.pathname + innerLink.search),
  method: await idOf(link, { method: "HEAD" }),
  type: await idOf(upload, { method: "PUT", body: form }),
  path: await idOf(link.replace("%20", "%2520")),
  secret: await fromFile.send(new GetObjectCommand(object)).catch((error) => error.$metadata.requestId),
});
