package main

import (
	"bytes"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	. "bleepstore/clients/exercise"
)

// exerciseLock does what aws_s3_bucket_versioning, aws_s3_bucket_object_lock_configuration and a locked
// aws_s3_object do, and then destroys the bucket by force, as force_destroy does with locked objects in it.
func exerciseLock() {
	locked := aws.String(Bucket + "-locked")
	Must(client.CreateBucket(ctx, &s3.CreateBucketInput{Bucket: locked, ObjectLockEnabledForBucket: aws.Bool(true)}))
	// An update of tags puts the versioning again.
	Must(client.PutBucketVersioning(ctx, &s3.PutBucketVersioningInput{
		Bucket: locked, VersioningConfiguration: &types.VersioningConfiguration{Status: types.BucketVersioningStatusEnabled},
	}))
	versioning := Must(client.GetBucketVersioning(ctx, &s3.GetBucketVersioningInput{Bucket: locked}))
	Equal(versioning.Status, types.BucketVersioningStatusEnabled)
	retention := types.DefaultRetention{Mode: types.ObjectLockRetentionModeGovernance, Days: aws.Int32(5)}
	for _, rule := range []*types.ObjectLockRule{{DefaultRetention: &retention}, nil} {
		Must(client.PutObjectLockConfiguration(ctx, &s3.PutObjectLockConfigurationInput{
			Bucket: locked,
			ObjectLockConfiguration: &types.ObjectLockConfiguration{
				ObjectLockEnabled: types.ObjectLockEnabledEnabled, Rule: rule,
			},
		}))
		found := Must(client.GetObjectLockConfiguration(ctx, &s3.GetObjectLockConfigurationInput{Bucket: locked}))
		Equal(found.ObjectLockConfiguration.ObjectLockEnabled, types.ObjectLockEnabledEnabled)
		Equal(found.ObjectLockConfiguration.Rule == nil, rule == nil)
	}
	until := time.Now().UTC().Truncate(time.Second).Add(time.Hour)
	Must(client.PutObject(ctx, &s3.PutObjectInput{
		Bucket: locked, Key: key, Body: bytes.NewReader([]byte("one")),
		ObjectLockLegalHoldStatus: types.ObjectLockLegalHoldStatusOn,
		ObjectLockMode:            types.ObjectLockModeGovernance, ObjectLockRetainUntilDate: &until,
	}))
	head := Must(client.HeadObject(ctx, &s3.HeadObjectInput{Bucket: locked, Key: key}))
	Equal(*head.ObjectLockRetainUntilDate, until)
	named := types.ObjectIdentifier{Key: key, VersionId: head.VersionId}
	remove := &s3.DeleteObjectsInput{
		Bucket: locked, BypassGovernanceRetention: aws.Bool(true),
		Delete: &types.Delete{Objects: []types.ObjectIdentifier{named}, Quiet: aws.Bool(true)},
	}
	// The provider sees that it is denied, ends the legal hold, and tries again.
	Equal(*Must(client.DeleteObjects(ctx, remove)).Errors[0].Code, "AccessDenied")
	Must(client.PutObjectLegalHold(ctx, &s3.PutObjectLegalHoldInput{
		Bucket: locked, Key: key, VersionId: head.VersionId,
		LegalHold: &types.ObjectLockLegalHold{Status: types.ObjectLockLegalHoldStatusOff},
	}))
	Equal(len(Must(client.DeleteObjects(ctx, remove)).Errors), 0)
	Must(client.DeleteBucket(ctx, &s3.DeleteBucketInput{Bucket: locked}))
}
