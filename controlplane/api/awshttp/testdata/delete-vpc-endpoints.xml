<?xml version="1.0" encoding="UTF-8"?>
<DeleteVpcEndpointsResponse xmlns="http://ec2.amazonaws.com/doc/2016-11-15/">
  <requestId>REQUEST</requestId>
  <unsuccessful>
    <item>
      <error>
        <code>InvalidVpcEndpoint.NotFound</code>
        <message>The Vpc Endpoint Id &#39;vpce-x&#39; does not exist</message>
      </error>
      <resourceId>vpce-x</resourceId>
    </item>
  </unsuccessful>
</DeleteVpcEndpointsResponse>
