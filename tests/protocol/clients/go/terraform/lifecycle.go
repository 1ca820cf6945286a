package main

import (
	"reflect"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	. "bleepstore/clients/exercise"
)

// exerciseLifecycle does what aws_s3_bucket_lifecycle_configuration does. The provider reads until the rules
// and the default minimum size are what it has put, and gives up after three minutes.
func exerciseLifecycle() {
	input := &s3.GetBucketLifecycleConfigurationInput{Bucket: bucket}
	rules := []types.LifecycleRule{
		{
			ID: aws.String("logs"), Status: types.ExpirationStatusEnabled,
			Filter: &types.LifecycleRuleFilter{And: &types.LifecycleRuleAndOperator{
				Prefix: aws.String("logs/"), Tags: []types.Tag{{Key: aws.String("kept"), Value: aws.String("no")}},
			}},
			Expiration:  &types.LifecycleExpiration{Days: aws.Int32(90)},
			Transitions: []types.Transition{{Days: aws.Int32(30), StorageClass: types.TransitionStorageClassStandardIa}},
		},
		{
			ID: aws.String("all"), Status: types.ExpirationStatusDisabled,
			Filter:                         &types.LifecycleRuleFilter{Prefix: aws.String("")},
			AbortIncompleteMultipartUpload: &types.AbortIncompleteMultipartUpload{DaysAfterInitiation: aws.Int32(7)},
			NoncurrentVersionExpiration:    &types.NoncurrentVersionExpiration{NoncurrentDays: aws.Int32(5)},
		},
	}
	for _, minimum := range types.TransitionDefaultMinimumObjectSize("").Values() {
		Must(client.PutBucketLifecycleConfiguration(ctx, &s3.PutBucketLifecycleConfigurationInput{
			Bucket: bucket, TransitionDefaultMinimumObjectSize: minimum,
			LifecycleConfiguration: &types.BucketLifecycleConfiguration{Rules: rules},
		}))
		found := Must(client.GetBucketLifecycleConfiguration(ctx, input))
		Equal(reflect.DeepEqual(found.Rules, rules), true)
		Equal(found.TransitionDefaultMinimumObjectSize, minimum)
	}
	Must(client.DeleteBucketLifecycle(ctx, &s3.DeleteBucketLifecycleInput{Bucket: bucket}))
	_, err := client.GetBucketLifecycleConfiguration(ctx, input)
	Equal(code(err), "NoSuchLifecycleConfiguration")
}
