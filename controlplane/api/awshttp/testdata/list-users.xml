<?xml version="1.0" encoding="UTF-8"?>
<ListUsersResponse xmlns="https://iam.amazonaws.com/doc/2010-05-08/">
  <ListUsersResult>
    <Users>
      <member>
        <Path>/</Path>
        <UserName>a</UserName>
        <UserId>AIDA1</UserId>
        <Arn>arn:aws:iam::123456789012:user/a</Arn>
        <Tags>
          <member>
            <Key>k</Key>
            <Value>v</Value>
          </member>
        </Tags>
      </member>
      <member>
        <UserName>b</UserName>
      </member>
    </Users>
    <IsTruncated>false</IsTruncated>
  </ListUsersResult>
  <ResponseMetadata>
    <RequestId>REQUEST</RequestId>
  </ResponseMetadata>
</ListUsersResponse>
