package main

import (
	"net/url"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	"github.com/aws/aws-sdk-go-v2/service/iam/types"

	. "bleepstore/clients/exercise"
)

const readOnly = "arn:aws:iam::aws:policy/read-only"

// exerciseUsers does what the provider does for aws_iam_user, its key, policies and groups.
func exerciseUsers(client *iam.Client) {
	name, group := aws.String("user-of-"+Bucket), aws.String("group-of-"+Bucket)
	Doing("aws_iam_user create, read and update", func() {
		tags := []types.Tag{{Key: aws.String("team"), Value: aws.String("a b+c")}}
		made := Must(client.CreateUser(ctx, &iam.CreateUserInput{UserName: name, Path: aws.String("/"), Tags: tags}))
		found := Must(client.GetUser(ctx, &iam.GetUserInput{UserName: name})).User
		Equal(*found.Arn, *made.User.Arn)
		Equal(*found.Tags[0].Value, "a b+c")
		Must(client.UpdateUser(ctx, &iam.UpdateUserInput{UserName: name, NewUserName: name, NewPath: aws.String("/a/")}))
		Must(client.UntagUser(ctx, &iam.UntagUserInput{UserName: name, TagKeys: []string{"team"}}))
		Must(client.TagUser(ctx, &iam.TagUserInput{UserName: name, Tags: tags}))
		found = Must(client.GetUser(ctx, &iam.GetUserInput{UserName: name})).User
		Equal(*found.Path, "/a/")
	})
	Doing("aws_iam_access_key", func() {
		made := Must(client.CreateAccessKey(ctx, &iam.CreateAccessKeyInput{UserName: name})).AccessKey
		Equal(len(*made.SecretAccessKey), 40)
		Must(client.UpdateAccessKey(ctx, &iam.UpdateAccessKeyInput{
			UserName: name, AccessKeyId: made.AccessKeyId, Status: types.StatusTypeInactive,
		}))
		found := Must(client.ListAccessKeys(ctx, &iam.ListAccessKeysInput{UserName: name})).AccessKeyMetadata[0]
		Equal(found.Status, types.StatusTypeInactive)
		used := Must(client.GetAccessKeyLastUsed(ctx, &iam.GetAccessKeyLastUsedInput{AccessKeyId: made.AccessKeyId}))
		Equal(*used.UserName, *name)
	})
	Doing("aws_iam_user_policy and its attachment", func() {
		document := `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"s3:GetObject","Resource":"*"}]}`
		policy := aws.String("policy")
		Must(client.PutUserPolicy(ctx, &iam.PutUserPolicyInput{
			UserName: name, PolicyName: policy, PolicyDocument: &document,
		}))
		found := Must(client.GetUserPolicy(ctx, &iam.GetUserPolicyInput{UserName: name, PolicyName: policy}))
		Equal(Must(url.QueryUnescape(*found.PolicyDocument)), document)
		Must(client.DeleteUserPolicy(ctx, &iam.DeleteUserPolicyInput{UserName: name, PolicyName: policy}))
		_, err := client.GetUserPolicy(ctx, &iam.GetUserPolicyInput{UserName: name, PolicyName: policy})
		Equal(code(err), "NoSuchEntity")
		arn := aws.String(readOnly)
		Must(client.AttachUserPolicy(ctx, &iam.AttachUserPolicyInput{UserName: name, PolicyArn: arn}))
		attached := Must(client.ListAttachedUserPolicies(ctx, &iam.ListAttachedUserPoliciesInput{UserName: name}))
		Equal(*attached.AttachedPolicies[0].PolicyArn, readOnly)
		Must(client.DetachUserPolicy(ctx, &iam.DetachUserPolicyInput{UserName: name, PolicyArn: arn}))
	})
	Doing("aws_iam_policy and its attachment", func() { exercisePolicy(client, name) })
	Doing("aws_iam_group and its membership", func() {
		Must(client.CreateGroup(ctx, &iam.CreateGroupInput{GroupName: group, Path: aws.String("/")}))
		Must(client.AddUserToGroup(ctx, &iam.AddUserToGroupInput{GroupName: group, UserName: name}))
		pages := iam.NewGetGroupPaginator(client, &iam.GetGroupInput{GroupName: group})
		Equal(*Must(pages.NextPage(ctx)).Users[0].UserName, *name)
		Equal(pages.HasMorePages(), false)
	})
	Doing("aws_iam_user destroy by force", func() { destroyUser(client, name) })
	Must(client.DeleteGroup(ctx, &iam.DeleteGroupInput{GroupName: group}))
}

// destroyUser removes all that AWS would not delete a user with.
func destroyUser(client *iam.Client, name *string) {
	groups := Must(client.ListGroupsForUser(ctx, &iam.ListGroupsForUserInput{UserName: name})).Groups
	Equal(len(groups), 1)
	Must(client.RemoveUserFromGroup(ctx, &iam.RemoveUserFromGroupInput{
		UserName: name, GroupName: groups[0].GroupName,
	}))
	keys := Must(client.ListAccessKeys(ctx, &iam.ListAccessKeysInput{UserName: name})).AccessKeyMetadata
	Equal(len(keys), 1)
	Must(client.DeleteAccessKey(ctx, &iam.DeleteAccessKeyInput{UserName: name, AccessKeyId: keys[0].AccessKeyId}))
	Must(client.ListSSHPublicKeys(ctx, &iam.ListSSHPublicKeysInput{UserName: name}))
	Must(client.ListVirtualMFADevices(ctx, &iam.ListVirtualMFADevicesInput{
		AssignmentStatus: types.AssignmentStatusTypeAssigned,
	}))
	Must(client.ListMFADevices(ctx, &iam.ListMFADevicesInput{UserName: name}))
	_, err := client.DeleteLoginProfile(ctx, &iam.DeleteLoginProfileInput{UserName: name})
	Equal(code(err), "NoSuchEntity")
	Must(client.ListSigningCertificates(ctx, &iam.ListSigningCertificatesInput{UserName: name}))
	Must(client.ListServiceSpecificCredentials(ctx, &iam.ListServiceSpecificCredentialsInput{UserName: name}))
	Must(client.DeleteUser(ctx, &iam.DeleteUserInput{UserName: name}))
	_, err = client.GetUser(ctx, &iam.GetUserInput{UserName: name})
	Equal(code(err), "NoSuchEntity")
}

// exercisePolicy does what the provider does for aws_iam_policy and aws_iam_user_policy_attachment.
func exercisePolicy(client *iam.Client, user *string) {
	document := `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"s3:GetObject","Resource":"*"}]}`
	made := Must(client.CreatePolicy(ctx, &iam.CreatePolicyInput{
		PolicyName: aws.String("policy-of-" + Bucket), Path: aws.String("/a/"), Description: aws.String("d"),
		PolicyDocument: &document, Tags: []types.Tag{{Key: aws.String("team"), Value: aws.String("a b+c")}},
	}))
	arn := made.Policy.Arn
	found := Must(client.GetPolicy(ctx, &iam.GetPolicyInput{PolicyArn: arn})).Policy
	Equal(*found.Description, "d")
	Equal(*found.Tags[0].Value, "a b+c")
	version := Must(client.GetPolicyVersion(ctx, &iam.GetPolicyVersionInput{
		PolicyArn: arn, VersionId: found.DefaultVersionId,
	})).PolicyVersion
	Equal(Must(url.QueryUnescape(*version.Document)), document)

	Must(client.AttachUserPolicy(ctx, &iam.AttachUserPolicyInput{UserName: user, PolicyArn: arn}))
	pages := iam.NewListAttachedUserPoliciesPaginator(client, &iam.ListAttachedUserPoliciesInput{UserName: user})
	Equal(*Must(pages.NextPage(ctx)).AttachedPolicies[0].PolicyArn, *arn)
	Must(client.DetachUserPolicy(ctx, &iam.DetachUserPolicyInput{UserName: user, PolicyArn: arn}))

	Must(client.CreatePolicyVersion(ctx, &iam.CreatePolicyVersionInput{
		PolicyArn: arn, PolicyDocument: &document, SetAsDefault: true,
	}))
	for _, version := range Must(client.ListPolicyVersions(ctx, &iam.ListPolicyVersionsInput{PolicyArn: arn})).Versions {
		if !version.IsDefaultVersion {
			Must(client.DeletePolicyVersion(ctx, &iam.DeletePolicyVersionInput{
				PolicyArn: arn, VersionId: version.VersionId,
			}))
		}
	}
	Must(client.DeletePolicy(ctx, &iam.DeletePolicyInput{PolicyArn: arn}))
	_, err := client.GetPolicy(ctx, &iam.GetPolicyInput{PolicyArn: arn})
	Equal(code(err), "NoSuchEntity")
}
