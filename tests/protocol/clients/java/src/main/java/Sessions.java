import module java.base;

import software.amazon.awssdk.core.async.AsyncRequestBody;
import software.amazon.awssdk.core.interceptor.Context;
import software.amazon.awssdk.core.interceptor.ExecutionAttributes;
import software.amazon.awssdk.core.interceptor.ExecutionInterceptor;
import software.amazon.awssdk.core.sync.RequestBody;
import software.amazon.awssdk.http.SdkHttpRequest;
import software.amazon.awssdk.services.s3.S3AsyncClient;
import software.amazon.awssdk.services.s3.S3Client;
import software.amazon.awssdk.services.s3.model.S3Exception;
import software.amazon.awssdk.services.s3.presigner.S3Presigner;
import software.amazon.awssdk.services.sts.StsClient;
import software.amazon.awssdk.services.sts.auth.StsAssumeRoleCredentialsProvider;

/** aws-sdk-java-v2 with temporary credentials from StsAssumeRoleCredentialsProvider. */
final class Sessions implements ExecutionInterceptor {
    private static final String BUCKET = Exercise.BUCKET;
    private static final byte[] SMALL = Exercise.SMALL;
    private static final byte[] LARGE = Exercise.LARGE;

    private final StsClient sts = StsClient.create(); // reads AWS_ENDPOINT_URL
    private SdkHttpRequest lastRequest;

    @Override
    public void beforeTransmission(Context.BeforeTransmission context, ExecutionAttributes attributes) {
        lastRequest = context.httpRequest();
    }

    private StsAssumeRoleCredentialsProvider.Builder provider() {
        return StsAssumeRoleCredentialsProvider.builder().stsClient(sts).refreshRequest(
                b -> b.roleArn(Exercise.ROLE).roleSessionName("job").policy(Exercise.POLICY).durationSeconds(900));
    }

    private S3Client client(StsAssumeRoleCredentialsProvider keys) {
        return S3Client.builder().credentialsProvider(keys)
                .overrideConfiguration(c -> c.addExecutionInterceptor(this)).build();
    }

    /** Uploads an object, and returns this header of the request. */
    private String put(S3Client s3, String key, String header) {
        s3.putObject(b -> b.bucket(BUCKET).key(key), RequestBody.fromBytes(SMALL));
        Exercise.stored(key, SMALL);
        return lastRequest.firstMatchingHeader(header).orElseThrow();
    }

    void exercise() {
        StsAssumeRoleCredentialsProvider keys = provider().build();
        S3Client s3 = client(keys);
        Exercise.doing("session uploads", () -> {
            Exercise.equal(put(s3, "session/small", "x-amz-content-sha256").startsWith("STREAMING-"), true);
        });
        Exercise.doing("session uploads by CRT", () -> {
            try (S3AsyncClient crt = S3AsyncClient.crtBuilder().credentialsProvider(keys).build()) {
                crt.putObject(b -> b.bucket(BUCKET).key("session/large"), AsyncRequestBody.fromBytes(LARGE)).join();
            }
            Exercise.stored("session/large", LARGE);
        });
        Exercise.doing("session presigns URLs", () -> {
            URI server = URI.create(Exercise.URL);
            try (var signer = S3Presigner.builder().endpointOverride(server).credentialsProvider(keys).build()) {
                var put = signer.presignPutObject(b -> b.signatureDuration(Duration.ofMinutes(1))
                        .putObjectRequest(p -> p.bucket(BUCKET).key("session/a+b c")));
                Sdk.send(put.url(), "PUT", put.signedHeaders(), SMALL);
                var get = signer.presignGetObject(b -> b.signatureDuration(Duration.ofMinutes(1))
                        .getObjectRequest(g -> g.bucket(BUCKET).key("session/a+b c")));
                Exercise.same(Sdk.send(get.url(), "GET", get.signedHeaders(), null), SMALL);
            }
        });
        Exercise.doing("session is refused next to its folder", () -> {
            S3Exception error = Exercise.refused(S3Exception.class, () -> put(s3, "outside", "host"));
            Exercise.equal(error.awsErrorDetails().errorCode(), "AccessDenied");
        });
        Exercise.doing("session is refreshed", () -> {
            // The provider refreshes if less than this time remains, which is always.
            Duration lifetime = Duration.ofMinutes(15);
            S3Client eager = client(provider().prefetchTime(lifetime).staleTime(lifetime).build());
            String first = put(eager, "session/first", "x-amz-security-token");
            Exercise.equal(put(eager, "session/second", "x-amz-security-token").equals(first), false);
        });
    }
}
