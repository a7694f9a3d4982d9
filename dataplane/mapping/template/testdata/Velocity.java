// Prints what Apache Velocity 1.7 makes of the templates in velocity.txt, one a line, as
// the lines of velocity.jsonl. With Debian's packages velocity and libjsonpath-java:
//
//	cp=$(printf '/usr/share/java/%s.jar:' velocity json-path json-smart accessors-smart asm slf4j-api commons-collections3 commons-lang)
//	java -cp "$cp" Velocity.java < velocity.txt > velocity.jsonl

import com.jayway.jsonpath.JsonPath;
import com.jayway.jsonpath.PathNotFoundException;
import java.io.*;
import java.util.*;
import net.minidev.json.*;
import org.apache.velocity.VelocityContext;
import org.apache.velocity.app.VelocityEngine;
import org.apache.velocity.app.event.*;
import org.apache.velocity.context.Context;
import org.apache.velocity.util.introspection.Info;

public class Velocity {
  static final String BODY =
      "{\"l\":[{\"a\":\"x/y\"},{\"a\":2}],\"s\":\"a/b\\\"q\",\"u\":{\"k\":[\"/\"],\"z\":1,\"b\":null},\"n\":12,"
          + "\"f\":1.50,\"t\":true,\"e\":\"\",\"big\":12345678901234567890,\"nul\":null}";

  public static class Input {
    public Object path(String path) {
      try {
        return JsonPath.parse(BODY).read(path);
      } catch (PathNotFoundException e) {
        return null;
      }
    }
  }

  /** Makes an empty text of everything that is missing, which is how API Gateway answers. */
  static class Missing implements InvalidReferenceEventHandler {
    public Object invalidGetMethod(Context c, String reference, Object object, String property, Info info) {
      return "";
    }

    public boolean invalidSetMethod(Context c, String left, String right, Info info) {
      return false;
    }

    public Object invalidMethod(Context c, String reference, Object object, String method, Info info) {
      return "";
    }
  }

  public static void main(String[] args) throws Exception {
    VelocityEngine engine = new VelocityEngine();
    engine.setProperty("runtime.log.logsystem.class", "org.apache.velocity.runtime.log.NullLogChute");
    engine.setProperty("velocimacro.permissions.allow.inline", "false");
    engine.setProperty("directive.foreach.maxloops", "1000");
    engine.init();
    BufferedReader in = new BufferedReader(new InputStreamReader(System.in, "UTF-8"));
    PrintStream out = new PrintStream(System.out, true, "UTF-8");
    for (String line; (line = in.readLine()) != null; ) {
      String template = line.replace("⏎", "\n").replace("⇥", "\t");
      if (template.isEmpty()) continue;
      VelocityContext context = new VelocityContext();
      context.put("input", new Input());
      EventCartridge events = new EventCartridge();
      events.addEventHandler(new Missing());
      events.attachToContext(context);
      Map<String, Object> result = new LinkedHashMap<>();
      result.put("template", template);
      StringWriter text = new StringWriter();
      try {
        engine.evaluate(context, text, "template", template);
        result.put("output", text.toString());
      } catch (Exception e) {
        result.put("error", e.getClass().getSimpleName());
      }
      out.println(JSONObject.toJSONString(result, JSONStyle.LT_COMPRESS));
    }
  }
}
