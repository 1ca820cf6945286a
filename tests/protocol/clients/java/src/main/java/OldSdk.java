import module java.base;

import com.amazonaws.client.builder.AwsClientBuilder.EndpointConfiguration;
import com.amazonaws.services.s3.AmazonS3;
import com.amazonaws.services.s3.AmazonS3ClientBuilder;
import com.amazonaws.services.s3.iterable.S3Objects;
import com.amazonaws.services.s3.model.*;
import com.amazonaws.services.s3.transfer.TransferManager;
import com.amazonaws.services.s3.transfer.TransferManagerBuilder;

/** aws-sdk-java 1, which Hadoop 3.3 and much else still has: the client with its defaults, its transfer manager. */
final class OldSdk {
    private static final String BUCKET = Exercise.BUCKET;
    private static final byte[] SMALL = Exercise.SMALL;
    private static final byte[] LARGE = Exercise.LARGE;

    private final AmazonS3 s3 = AmazonS3ClientBuilder.standard()
            .withEndpointConfiguration(new EndpointConfiguration(Exercise.URL, System.getenv("AWS_REGION"))).build();

    public static void main(String[] arguments) throws Exception {
        new OldSdk().everything();
        Exercise.finish();
    }

    private byte[] get(GetObjectRequest request) throws Exception {
        try (S3Object found = s3.getObject(request)) {
            return found.getObjectContent().readAllBytes();
        }
    }

    private byte[] get(String key) throws Exception {
        return get(new GetObjectRequest(BUCKET, key));
    }

    private void put(String key, byte[] body, ObjectMetadata about) {
        about.setContentLength(body.length);
        s3.putObject(BUCKET, key, new ByteArrayInputStream(body), about);
    }

    private List<String> keys(String prefix) {
        return StreamSupport.stream(S3Objects.withPrefix(s3, BUCKET, prefix).spliterator(), false)
                .map(S3ObjectSummary::getKey).toList();
    }

    private void everything() throws Exception {
        Exercise.doing("create bucket", () -> {
            s3.createBucket(BUCKET);
            Exercise.equal(s3.doesBucketExistV2(BUCKET), true);
        });
        Exercise.doing("put small", () -> {
            put("small", SMALL, new ObjectMetadata());
            Exercise.stored("small", SMALL);
        });
        Exercise.doing("put empty", () -> {
            put("empty", new byte[0], new ObjectMetadata());
            Exercise.stored("empty", new byte[0]);
        });
        Exercise.doing("get", () -> {
            Exercise.same(get("small"), SMALL);
            Exercise.equal(s3.doesObjectExist(BUCKET, "missing"), false);
            AmazonS3Exception fault = Exercise.refused(AmazonS3Exception.class, () -> get("missing"));
            Exercise.equal(fault.getErrorCode(), "NoSuchKey");
        });
        Exercise.doing("get ranged", () ->
                Exercise.same(get(new GetObjectRequest(BUCKET, "small").withRange(10, 19)), Arrays.copyOfRange(SMALL, 10, 20)));
        Exercise.doing("metadata", () -> {
            ObjectMetadata given = new ObjectMetadata();
            given.setUserMetadata(Map.of("one", "1", "two-words", "a b, c"));
            given.setContentType("text/x");
            put("meta", new byte[] {1}, given);
            ObjectMetadata found = s3.getObjectMetadata(BUCKET, "meta");
            Exercise.equal(found.getUserMetadata(), given.getUserMetadata());
            Exercise.equal(found.getContentType(), "text/x");
        });
        Exercise.doing("owners", () -> {
            // It reads listings as a stream, and knows of an entry what it has seen until then.
            Exercise.equal(s3.listObjectsV2(BUCKET).getObjectSummaries().getFirst().getBucketName(), BUCKET);
            Exercise.equal(s3.listVersions(BUCKET, "").getVersionSummaries().getFirst().getBucketName(), BUCKET);
            Exercise.equal(s3.listBuckets().getFirst().getOwner(), s3.getS3AccountOwner());
        });
        transfers();
        for (String key : Exercise.AWKWARD_KEYS) {
            awkward(key);
        }
        many();
        presigned();
    }

    private void transfers() throws Exception {
        Path folder = Files.createTempDirectory("transfers");
        File large = Exercise.file(folder.resolve("up"), "sub/large", LARGE).toFile();
        TransferManager transfer = TransferManagerBuilder.standard().withS3Client(s3).build();
        Exercise.doing("put large", () -> {
            transfer.upload(BUCKET, "large", large).waitForCompletion();
            Exercise.stored("large", LARGE);
        });
        Exercise.doing("sync both ways", () -> {
            transfer.uploadDirectory(BUCKET, "tree", folder.resolve("up").toFile(), true).waitForCompletion();
            transfer.downloadDirectory(BUCKET, "tree", folder.resolve("down").toFile()).waitForCompletion();
            Exercise.same(Files.readAllBytes(folder.resolve("down/tree/sub/large")), LARGE);
        });
        transfer.shutdownNow(false);
    }

    private void awkward(String key) {
        Exercise.doing("key " + key, () -> {
            byte[] body = key.getBytes("UTF-8");
            put(key, body, new ObjectMetadata());
            Exercise.same(get(key), body);
            Exercise.equal(keys(key), List.of(key));
            s3.copyObject(BUCKET, key, BUCKET, "copies/" + key);
            Exercise.stored("copies/" + key, body);
            s3.deleteObject(BUCKET, key);
            Exercise.equal(keys(key), List.of());
        });
    }

    private void many() {
        List<String> all = IntStream.range(0, 1500).mapToObj(n -> String.format("many/%d/%04d", n / 500, n)).toList();
        Exercise.doing("list 1,500 keys", () -> {
            all.parallelStream().forEach(key -> put(key, new byte[] {1}, new ObjectMetadata()));
            Exercise.equal(keys("many/"), all);
            ListObjectsV2Request folders = new ListObjectsV2Request().withBucketName(BUCKET).withPrefix("many/").withDelimiter("/");
            Exercise.equal(s3.listObjectsV2(folders).getCommonPrefixes(), List.of("many/0/", "many/1/", "many/2/"));
        });
        Exercise.doing("delete many", () -> {
            for (List<String> half : List.of(all.subList(0, 1000), all.subList(1000, 1500))) {
                DeleteObjectsRequest request = new DeleteObjectsRequest(BUCKET).withKeys(half.toArray(String[]::new));
                Exercise.equal(s3.deleteObjects(request).getDeletedObjects().size(), half.size());
            }
            Exercise.equal(keys("many/"), List.of());
        });
    }

    private void presigned() {
        Date soon = new Date(System.currentTimeMillis() + 60_000);
        Exercise.doing("presigned get", () -> {
            String key = Exercise.AWKWARD_KEYS.get(6);
            URL signed = s3.generatePresignedUrl(BUCKET, "copies/" + key, soon);
            Exercise.same(signed.openStream().readAllBytes(), key.getBytes("UTF-8"));
        });
        Exercise.doing("presigned put", () -> {
            URL signed = s3.generatePresignedUrl(BUCKET, "presigned a+b", soon, com.amazonaws.HttpMethod.PUT);
            HttpURLConnection connection = (HttpURLConnection) signed.openConnection();
            connection.setRequestMethod("PUT");
            connection.setDoOutput(true);
            connection.getOutputStream().write(SMALL);
            Exercise.equal(connection.getResponseCode(), 200);
            Exercise.stored("presigned a+b", SMALL);
        });
    }
}
